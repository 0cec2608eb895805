using System.Diagnostics;
using System.Text;
using Coreutil.Confd.Backends.Ssm;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Confd.Backends;

// docs/reference/confd-secrets.md, "SSM". Each endpoint is on the loopback address, also that of the instance.
public sealed class SsmTests : SecretStoreBench
{
    private const string Ssm = "-backend ssm";

    // From its last request on, moto checks each signature and each policy.
    private const string FillMoto = """
        import boto3, json, urllib.request, os
        iam, ssm = boto3.client("iam"), boto3.client("ssm")
        for number in range(25):
            ssm.put_parameter(Name=f"/app/many/{number:02}", Value="v", Type="String")
        ssm.put_parameter(Name="/app/db/password", Value="café", Type="SecureString")
        ssm.put_parameter(Name="/apple", Value="a,b", Type="StringList")
        def allow(**fields): return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **fields}]})
        role = iam.create_role(RoleName="web", AssumeRolePolicyDocument=allow(Action="sts:AssumeRole", Principal={"AWS": "*"}))
        iam.put_role_policy(RoleName="web", PolicyName="all", PolicyDocument=allow(Action="*", Resource="*"))
        iam.create_user(UserName="ann")
        iam.put_user_policy(UserName="ann", PolicyName="all", PolicyDocument=allow(Action="*", Resource="*"))
        key = iam.create_access_key(UserName="ann")["AccessKey"]
        url = os.environ["AWS_ENDPOINT_URL"] + "/moto-api/reset-auth"
        urllib.request.urlopen(urllib.request.Request(url, b"0", {"Content-Type": "text/plain"}))
        print(key["AccessKeyId"], key["SecretAccessKey"], role["Role"]["Arn"])
        """;

    private static readonly string[] _all = ["/app/0=secret/app/0", "/app/1=secret/app/1", "/app/2=secret/app/2"];

    [Fact]
    [SlowTest]
    public async Task Moto_accepts_the_signatures_of_a_user_and_of_an_assumed_role()
    {
        var url = new Uri(DebianEtcd.FreeUrl());
        string python = PeerFiles.Cached("moto/bin/python3");
        PointAt(url);
        using var moto = QuietProcess.Start(python, ["-m", "moto.server", "-H", url.Host, "-p", $"{url.Port}"]);
        try
        {
            string[] made = await FillAsync(moto, python, url);
            (Variables["AWS_ACCESS_KEY_ID"], Variables["AWS_SECRET_ACCESS_KEY"]) = (made[0], made[1]);
            Prepare("/app /apple /missing");
            string[] lines = await RenderAsync(Ssm);
            var many = Enumerable.Range(0, 25).Select(one => $"/app/many/{one:00}=v");
            Assert.Equal(["/apple=a,b", "/app/db/password=café", .. many], lines);

            Variables["AWS_SECRET_ACCESS_KEY"] = "wrong";
            Prepare("/app /apple /missing");
            await AssertKeptAsync(Ssm, "ssm: cannot read /app");

            Variables.Remove("AWS_ACCESS_KEY_ID");
            (Variables["AWS_PROFILE"], Variables["AWS_SDK_LOAD_CONFIG"]) = ("web", "1");
            WriteAwsFile("credentials", $"[ann]\naws_access_key_id={made[0]}\naws_secret_access_key={made[1]}");
            WriteAwsFile("config", $"[profile web]\nrole_arn = {made[2]}\nsource_profile = ann");
            Assert.Equal(lines, await RenderAsync(Ssm));
        }
        finally
        {
            moto.Kill();
            await moto.WaitForExitAsync();
        }
    }

    [Theory]
    [InlineData("ThrottlingException")]
    [InlineData("InternalServerError")]
    public async Task A_page_that_is_refused_for_a_while_is_asked_for_again(string error)
    {
        int refusals = 0;
        await using var server = await StartAsync(new() { Refuse = (_, page, _) => page == 2 && ++refusals < 3 ? error : null });

        Assert.Equal(_all, await RenderAsync(Ssm));
    }

    [Theory]
    [SlowTest]
    [InlineData(2, "ThrottlingException")]
    [InlineData(2, "AccessDeniedException")]
    [InlineData(0, "AccessDeniedException")]
    [InlineData(1, "ExpiredTokenException")]
    [InlineData(3, "InvalidKeyId")]
    public async Task A_page_that_stays_refused_keeps_the_file(int refused, string error)
    {
        var aws = new FakeAws { Refuse = (operation, page, _) => operation != "GetParameter" && page == refused ? error : null };
        await using var server = await StartAsync(aws);

        await AssertKeptAsync(Ssm, $"ssm: cannot read /app: {error}: no for ***");

        Assert.DoesNotContain("secret-", Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_single_parameter_needs_no_right_to_list_and_no_error_quotes_it()
    {
        var aws = new FakeAws { Refuse = (operation, _, _) => operation == "GetParameter" ? null : "AccessDeniedException" };
        await using var server = await StartAsync(aws);
        Prepare("/one");
        Assert.Equal(["/one=secret/one"], await RenderAsync(Ssm));
        Assert.Contains("so confd reads only that parameter", Log, StringComparison.Ordinal);

        Prepare("/one", "{{atoi (getv `/one`)}}");
        await AssertKeptAsync(Ssm, "parsing \"***\"");
    }

    [Fact]
    public async Task A_request_whose_connection_ends_is_sent_once_more()
    {
        var (aws, requests) = (new FakeAws(), 0);
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            if (context.Request.Path != "/" || ++requests != 1)
            {
                return aws.AnswerAsync(context);
            }

            context.Abort();
            return Task.CompletedTask;
        });
        PointAt(server.Url);
        Prepare("/app");

        Assert.Equal(_all, await RenderAsync(Ssm));
    }

    [Fact]
    public async Task Credentials_that_expire_between_two_pages_are_replaced()
    {
        var aws = new FakeAws { Refuse = (_, page, key) => page == 2 && key == "instance1" ? "ExpiredTokenException" : null };
        await using var server = await StartAsync(aws);

        Assert.Equal(_all, await RenderAsync(Ssm));

        Assert.Equal(["instance1", "instance2"], aws.Callers.Distinct());
    }

    [Fact]
    public async Task Credentials_are_replaced_before_they_expire_also_by_the_first_version_of_the_service()
    {
        var aws = new FakeAws { Lifetime = TimeSpan.FromMinutes(4), NeedsSession = false };
        await using var server = await StartAsync(aws);

        Assert.Equal(_all, await RenderAsync(Ssm));

        Assert.Equal(4, aws.Callers.Distinct().Count());
    }

    [Theory]
    [InlineData("AWS_ACCESS_KEY=variable AWS_SECRET_KEY=s AWS_PROFILE=ann", "variable")]
    [InlineData("AWS_PROFILE=ann AWS_CONTAINER_CREDENTIALS_FULL_URI=@task", "of-ann")]
    [InlineData("AWS_PROFILE=bob AWS_SDK_LOAD_CONFIG=true", "of-bob")]
    [InlineData("AWS_PROFILE=bob AWS_CONTAINER_CREDENTIALS_FULL_URI=@task", "task1")]
    [InlineData("AWS_ACCESS_KEY_ID=lone", "instance1")]
    public async Task Credentials_come_in_the_order_of_upstream_confd(string variables, string key)
    {
        var aws = new FakeAws();
        await using var server = await StartAsync(aws);
        WriteAwsFile("credentials", "# mine\r\n[ ann ]\r\naws_access_key_id = of-ann ; old\r\n\taws_secret_access_key=s=\r\n");
        WriteAwsFile("config", "[profile bob]\naws_access_key_id=of-bob\naws_secret_access_key=s");
        foreach (string[] pair in variables.Split(' ').Select(variable => variable.Split('=')))
        {
            Variables[pair[0]] = pair[1].Replace("@", $"{server.Url}", StringComparison.Ordinal);
        }

        await RenderAsync(Ssm);

        Assert.Equal([key], aws.Callers.Distinct());
    }

    [Theory]
    [InlineData("AWS_REGION", "", "no region is set")]
    [InlineData("AWS_REGION", "EU (Ireland)", "is no region")]
    [InlineData("AWS_EC2_METADATA_DISABLED", "true", "found no credentials")]
    [InlineData("AWS_ENDPOINT_URL_SSM", "localhost:1", "AWS_ENDPOINT_URL_SSM is no URL")]
    public async Task A_missing_setting_is_named(string variable, string value, string reason)
    {
        await using var server = await StartAsync(new());
        Variables[variable] = value;

        await AssertKeptAsync(Ssm, reason);
    }

    [Theory]
    [InlineData(200, "{}")]
    [InlineData(200, "<html>Log in</html>")]
    [InlineData(404, "")]
    [InlineData(200, """{"Parameters":[{"Name":"/app/a"}]}""")]
    [InlineData(200, """{"Parameters":[],"NextToken":"again"}""")]
    public async Task Another_server_keeps_the_file(int status, string body)
    {
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            context.Response.StatusCode = status;
            return context.Response.WriteAsync(body);
        });
        PointAt(server.Url);
        (Variables["AWS_ACCESS_KEY_ID"], Variables["AWS_SECRET_ACCESS_KEY"]) = ("id", "secret");
        Prepare("/app");

        await AssertKeptAsync(Ssm, "check the endpoint and the proxy");
    }

    [Theory]
    [InlineData("eu-west-1", "", "https://ssm.eu-west-1.amazonaws.com/")]
    [InlineData("cn-north-1", "", "https://ssm.cn-north-1.amazonaws.com.cn/")]
    [InlineData("eu-west-1", "1", "http://localhost:8001/")]
    public void The_region_names_the_endpoint(string region, string local, string url)
    {
        var environment = new AwsEnvironment(Workshop.Settings.Environment.Add("SSM_LOCAL", local));

        Assert.Equal(url, environment.EndpointOf("ssm", region).AbsoluteUri);
    }

    private async Task<string[]> FillAsync(Process moto, string python, Uri url)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        await QuietProcess.UntilReadyAsync(moto, async () => (await http.GetAsync(new Uri(url, "moto-api/"))).IsSuccessStatusCode);
        var start = new ProcessStartInfo(python, ["-c", FillMoto]) { RedirectStandardOutput = true };
        start.Environment.Clear();
        Dictionary<string, string> login = new() { ["AWS_ACCESS_KEY_ID"] = "a", ["AWS_SECRET_ACCESS_KEY"] = "s" };
        foreach (var (name, value) in Variables.Concat(login).Append(new("AWS_DEFAULT_REGION", Variables["AWS_REGION"])))
        {
            start.Environment[name] = value;
        }

        using var filling = Process.Start(start)!;
        return (await filling.StandardOutput.ReadToEndAsync()).Trim().Split(' ');
    }

    private async Task<LoopbackServer> StartAsync(FakeAws aws)
    {
        var server = await LoopbackServer.StartAsync(aws.AnswerAsync);
        PointAt(server.Url);
        Prepare("/app");
        return server;
    }

    private void PointAt(Uri url)
    {
        Variables["AWS_ENDPOINT_URL"] = Variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = url.GetLeftPart(UriPartial.Authority);
        (Variables["HOME"], Variables["AWS_REGION"]) = (Workshop[""], "eu-west-1");
    }

    /// <summary>The file has the mark of UTF-8, as some editors write it.</summary>
    private void WriteAwsFile(string name, string text)
    {
        Directory.CreateDirectory(Workshop[".aws"]);
        File.WriteAllText(Workshop[$".aws/{name}"], text, Encoding.UTF8);
    }
}
