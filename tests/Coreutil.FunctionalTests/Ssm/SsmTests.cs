using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Ssm;

// docs/reference/confd-secrets.md, "SSM".
public sealed class SsmTests : IAsyncDisposable
{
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

    private readonly SsmSite _site = new();

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Fact]
    public async Task Moto_accepts_the_signatures_of_a_user_and_of_an_assumed_role()
    {
        int port = FreePorts.Next();
        string python = PeerFiles.Cached("moto/bin/python3");
        string url = _site.Variables["AWS_ENDPOINT_URL"] = $"http://127.0.0.1:{port}";
        string[] clean = ["-i", "HOME=/nonexistent", "AWS_EC2_METADATA_DISABLED=true", $"AWS_ENDPOINT_URL={url}"];
        await using var moto = await Daemon.StartAsync(
            "/usr/bin/env",
            [.. clean, python, "-m", "moto.server", "-H", "127.0.0.1", "-p", $"{port}"],
            () => Daemon.SucceedsAsync($"{url}/moto-api/"));
        string[] login = ["AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=s", "AWS_DEFAULT_REGION=eu-west-1"];
        var filling = await Published.RunAsync("/usr/bin/env", [.. clean, .. login, python, "-c", FillMoto], TimeSpan.FromMinutes(3));
        string[] made = filling.Of("boto3").Trim().Split(' ');

        _site.Set($"AWS_ACCESS_KEY_ID={made[0]} AWS_SECRET_ACCESS_KEY={made[1]}");
        _site.Prepare("/app /apple /missing");
        string[] lines = await _site.RenderAsync();
        Assert.Equal(["/apple=a,b", "/app/db/password=café", .. Enumerable.Range(0, 25).Select(one => $"/app/many/{one:00}=v")], lines);

        _site.Set("AWS_SECRET_ACCESS_KEY=wrong");
        _site.Prepare("/app /apple /missing");
        await _site.AssertKeptAsync("ssm: cannot read /app");

        _site.Set("AWS_ACCESS_KEY_ID= AWS_SECRET_ACCESS_KEY= AWS_PROFILE=web");
        _site.Write(".aws/credentials", $"[ann]\naws_access_key_id={made[0]}\naws_secret_access_key={made[1]}");
        _site.Write(".aws/config", $"[profile web]\nrole_arn = {made[2]}\nsource_profile = ann");
        Assert.Equal(lines, await _site.RenderAsync());
    }

    [Theory]
    [InlineData("ThrottlingException")]
    [InlineData("InternalServerError")]
    public async Task A_page_that_is_refused_for_a_while_is_asked_for_again(string error)
    {
        int refusals = 0;
        _site.Aws.Refuse = (_, page, _) => page == 2 && ++refusals < 4 ? error : null;

        Assert.Equal(_all, await _site.RenderAsync());

        Assert.Equal(4 + 3, _site.Aws.Callers.Count);
    }

    [Theory]
    [InlineData(2, "ThrottlingException")]
    [InlineData(2, "AccessDeniedException")]
    [InlineData(0, "AccessDeniedException")]
    [InlineData(1, "ExpiredTokenException")]
    [InlineData(3, "InvalidKeyId")]
    public async Task A_page_that_stays_refused_keeps_the_file(int refused, string error)
    {
        _site.Aws.Refuse = (operation, page, _) => operation != "GetParameter" && page == refused ? error : null;

        await _site.AssertKeptAsync($"ssm: cannot read /app: {error}: no for ***");
    }

    [Fact]
    public async Task A_single_parameter_needs_no_right_to_list_and_no_error_quotes_it()
    {
        _site.Aws.Refuse = (operation, _, _) => operation == "GetParameter" ? null : "AccessDeniedException";
        _site.Prepare("/one");
        Assert.Equal(["/one=secret/one"], await _site.RenderAsync());
        Assert.Contains("so confd reads only that parameter", _site.Log, StringComparison.Ordinal);

        _site.Prepare("/one", "{{atoi (getv `/one`)}}");
        await _site.AssertKeptAsync("parsing \"***\"");
    }

    [Fact]
    public async Task A_key_that_may_not_be_listed_is_missing_only_with_the_setting()
    {
        _site.Aws.Refuse = (operation, _, _) => operation == "GetParameter" ? null : "AccessDeniedException";
        _site.Prepare("/one /optional");

        await _site.AssertKeptAsync("-allow-unlisted");

        Assert.Equal(["/one=secret/one"], await _site.RenderAsync("-allow-unlisted"));
    }

    [Fact]
    public async Task Parameters_that_may_not_be_decrypted_are_not_missing()
    {
        _site.Aws.FixedAnswer = (400, "{'__type':'AccessDeniedException','message':'not authorized to perform: kms:Decrypt'}");

        await _site.AssertKeptAsync("kms:Decrypt", "-allow-unlisted");
    }

    [Fact]
    public async Task Credentials_that_expire_between_two_pages_are_replaced_and_their_origin_is_logged_once()
    {
        _site.Aws.Refuse = (_, page, key) => page == 2 && key == "instance1" ? "ExpiredTokenException" : null;

        Assert.Equal(_all, await _site.RenderAsync());

        Assert.Equal(["instance1", "instance2"], _site.Aws.Callers.Distinct());
        Assert.Equal(1, Regex.Count(_site.Log, "INFO ssm: using the credentials of the instance's role"));
    }

    [Fact]
    public async Task Refused_keys_are_held_back_until_their_file_changes()
    {
        _site.Aws.Refuse = (_, _, key) => key == "old" ? "UnrecognizedClientException" : null;
        _site.Write(".aws/credentials", "[default]\naws_access_key_id=old\naws_secret_access_key=s");
        await using var confd = await _site.StartAsync("-interval", "1");
        var limit = TimeSpan.FromMinutes(1);

        await confd.UntilAsync(
            () => Task.FromResult(Regex.Count(confd.Log, "ERROR.*Unrecognized") > _site.Aws.Callers.Count), limit, "each pass asks SSM");
        _site.Write(".aws/credentials", "[default]\naws_access_key_id=new\naws_secret_access_key=s");

        await confd.UntilAsync(() => Task.FromResult(_site.Rendered != "good"), limit, "the new keys are not used");
    }

    [Theory]
    [InlineData(200, "{}")]
    [InlineData(200, "<html>Log in</html>")]
    [InlineData(404, "")]
    [InlineData(403, "<html>secret-page</html>")]
    [InlineData(200, "{'Parameters':[{'Name':'/app/a'}]}")]
    [InlineData(200, "{'Parameters':[],'NextToken':'again'}")]
    public async Task Another_server_keeps_the_file(int status, string body)
    {
        _site.Aws.FixedAnswer = (status, body);

        await _site.AssertKeptAsync("check the endpoint and the proxy");
    }
}
