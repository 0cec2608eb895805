using System.Text.Json.Nodes;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Backends.Vault;
using Coreutil.Confd.Settings;
using Coreutil.Core.Secrets;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Confd.Backends;

// docs/reference/confd-secrets.md, "Vault". The tests share one server, so each has paths of its own.
public sealed class VaultTests(RealVault vault) : SecretStoreBench, IClassFixture<RealVault>
{
    private string AsRoot => With(RealVault.RootToken);

    [Fact]
    public async Task Version_1_has_the_layout_of_upstream_confd()
    {
        await vault.StartAsync();
        await vault.WriteAsync("one/app", "{'value':'top'}");
        await vault.WriteAsync("one/app/db", "{'user':'a<b','port':5432,'tls':{'mode':'café'}}");
        await vault.WriteAsync("one/app/deep/er/a%20b%25", "{'value':'1'}");
        await vault.WriteAsync("one/apple", "{'value':'other'}");
        Prepare("/one/app/ /one/missing");

        string[] expected =
        [
            "/one/app=top",
            """/one/app/db={"port":5432,"tls":{"mode":"café"},"user":"a\u003cb"}""",
            "/one/app/db/user=a<b",
            "/one/app/db/tls/mode=café",
            "/one/app/deep/er/a b%=1",
        ];
        Assert.Equal(expected, await RenderAsync(AsRoot));
        Assert.Contains("type of '/one/app/db/port' is not supported", Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Version_2_has_its_fields_below_data_and_a_folder_lists_its_live_secrets()
    {
        await vault.StartAsync();
        await vault.WriteAsync("secret/data/shop/db", "{'data':{'password':'old'}}");
        await vault.WriteAsync("secret/data/shop/db", "{'data':{'password':'new'}}");
        await vault.WriteAsync("secret/data/shop/mail/smtp", "{'data':{'password':'mail'}}");
        await vault.WriteAsync("secret/data/shop/gone", "{'data':{'password':'gone'}}");
        await vault.SendAsync("DELETE", "secret/data/shop/gone");
        string[] expected = ["/secret/data/shop/db/data/password=new", "/secret/data/shop/mail/smtp/data/password=mail"];

        foreach (string keys in (string[])["/secret/data/shop/db /secret/data/shop/mail/smtp", "/secret/data/shop", "/secret/data"])
        {
            Prepare(keys);
            Assert.Equal(expected, (await RenderAsync(AsRoot)).Where(line => line.Contains("/password=", StringComparison.Ordinal)));
            Assert.DoesNotContain("WARNING", Log, StringComparison.Ordinal);
        }

        Prepare("/secret/data/shop/gone /secret/data/none");
        Assert.Empty(await RenderAsync(AsRoot));
    }

    [Fact]
    public async Task The_root_of_an_engine_is_a_folder()
    {
        await vault.StartAsync();
        await vault.WriteAsync("sys/mounts/whole", "{'type':'kv'}");
        await vault.WriteAsync("whole/a", "{'value':'1'}");
        Prepare("/");

        Assert.Equal(["/a=1"], await RenderAsync($"{AsRoot} -prefix /whole"));
    }

    [Theory]
    [InlineData("/one/rights", "cannot read /one/rights/b", "one/rights* read list", "one/rights/b deny")]
    [InlineData("/one/rights", "cannot list /one/rights/in/", "one/rights* read list", "one/rights/in/ deny")]
    [InlineData("/one/rights", "cannot list /one/rights/", "one/rights* read")]
    [InlineData("/one/rights", "capability read for \"one/rights\"", "one/rights/* read list")]
    [InlineData("/secret/data/rights", "cannot list /secret/metadata/rights/", "secret/data/* read")]
    [InlineData("/secret/rights", "write /secret/data/rights", "secret/* read list")]
    [InlineData("/secret/rights", "write /secret/data/rights", "secret/data/rights read")]
    [InlineData("/nowhere/rights", "no handler for route", "* read list")]
    public async Task A_secret_that_may_be_hidden_keeps_the_file(string key, string reason, params string[] rules)
    {
        await vault.StartAsync();
        foreach (string name in (string[])["a", "b", "in/c"])
        {
            await vault.WriteAsync($"one/rights/{name}", "{'value':'1'}");
        }

        Prepare(key);

        await AssertKeptAsync(With(await vault.CreateTokenAsync(rules)), reason);
    }

    [Fact]
    public async Task A_single_secret_needs_no_right_to_list_and_the_token_may_come_from_the_variable()
    {
        await vault.StartAsync();
        await vault.WriteAsync("one/single", "{'value':'1'}");
        Variables["VAULT_TOKEN"] = await vault.CreateTokenAsync("one/single read") + "\r\n";
        Prepare("/one/single");

        Assert.Equal(["/one/single=1"], await RenderAsync($"-backend vault -node {vault.Url} -auth-type token"));
        Assert.DoesNotContain(Variables["VAULT_TOKEN"].Trim(), Log, StringComparison.Ordinal);
        Assert.Contains("may not list /one/single/, so confd reads only that secret", Log, StringComparison.Ordinal);

        Prepare("/one/single");
        await AssertKeptAsync(With("hvs.expired"), "the token is wrong, has expired or lacks a policy for /one/single");
    }

    [Fact]
    public async Task A_login_whose_token_ends_within_one_read_is_named_as_the_cause()
    {
        await vault.StartAsync();
        await vault.WriteAsync("one/brief", "{'value':'1'}");
        await vault.SetPolicyAsync("brief", "one/brief* read list");
        await vault.WriteAsync("sys/auth/brief", "{'type':'userpass'}");
        await vault.WriteAsync("auth/brief/users/ann", "{'password':'right-words','token_policies':'brief','token_num_uses':1}");
        Prepare("/one/brief");

        string login = "-auth-type userpass -path brief -username ann -password right-words";
        await AssertKeptAsync($"-backend vault -node {vault.Url} {login}", "check its token_num_uses");
    }

    [Theory]
    [InlineData("password = hunter", "confd.toml:1:12: this value is no valid string")]
    [InlineData("auth_token = 'a'hunter", "this value is no valid string")]
    [InlineData("secret-id = 'hunter'", "write secret_id")]
    public async Task A_mistake_in_the_configuration_is_named_without_its_secret(string line, string reason)
    {
        await File.WriteAllTextAsync(Workshop["confd.toml"], line);
        Prepare("/a");

        await AssertKeptAsync("-backend vault -auth-type app-role -role-id web", reason);

        Assert.DoesNotContain("hunter", Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_expired_login_is_repeated_and_a_watch_reads_at_the_interval()
    {
        await vault.StartAsync();
        await vault.WriteAsync("one/rotated", "{'value':'1'}");
        await vault.SetPolicyAsync("rotated", "one/rotated read");
        await vault.WriteAsync("sys/auth/robots", "{'type':'approle'}");
        await vault.WriteAsync("auth/robots/role/web", "{'token_policies':'rotated','role_id':'web'}");
        await vault.WriteAsync("auth/robots/role/web/custom-secret-id", "{'secret_id':'words-of-web'}");
        string toml = "auth_type = 'app-role'\npath = 'robots'\nrole_id = 'web'\nsecret_id = 'words-of-web'";
        await File.WriteAllTextAsync(Workshop["confd.toml"], toml);
        Prepare("/one/rotated");

        await WhileRunningAsync($"-backend vault -node {DebianEtcd.FreeUrl()} -node {vault.Url} -watch -interval 1", async () =>
        {
            await Workshop.UntilAsync("out", text => text == "/one/rotated=1\n");
            await vault.WriteAsync("sys/leases/revoke-prefix/auth/robots", "{'sync':true}");
            await vault.WriteAsync("one/rotated", "{'value':'2'}");
            await Workshop.UntilAsync("out", text => text == "/one/rotated=2\n");
        });

        Assert.DoesNotMatch("ERROR|no effect|words-of-web", Log);
    }

    [Fact]
    public async Task One_pass_with_a_wrong_password_does_not_lock_the_user_out()
    {
        await vault.StartAsync();
        await vault.WriteAsync("one/locked", "{'value':'1'}");
        await vault.SetPolicyAsync("locked", "one/locked read");
        await vault.WriteAsync("sys/auth/userpass", "{'type':'userpass'}");
        await vault.WriteAsync("auth/userpass/users/ann", "{'password':'right-words','token_policies':'locked'}");
        foreach (string name in (string[])["out", "b", "c", "d", "e", "f"])
        {
            Prepare("/one/locked", name: name);
        }

        string login = $"-backend vault -node {vault.Url} -auth-type userpass -username ann -password";

        await AssertKeptAsync($"{login} wrong-words", "invalid username or password");
        Assert.Equal(["/one/locked=1"], await RenderAsync($"{login} right-words"));
    }

    [Fact]
    public async Task A_host_with_a_spent_secret_id_does_not_lock_out_the_others()
    {
        await vault.StartAsync();
        await vault.WriteAsync("one/shared", "{'value':'1'}");
        await vault.SetPolicyAsync("shared", "one/shared read");
        await vault.WriteAsync("sys/auth/hosts", "{'type':'approle'}");
        await vault.WriteAsync("auth/hosts/role/web", "{'token_policies':'shared','role_id':'web'}");
        await vault.WriteAsync("auth/hosts/role/web/custom-secret-id", "{'secret_id':'valid-words'}");
        Prepare("/one/shared");
        var login = new VaultSettings { AuthType = "app-role", AuthPath = "hosts", RoleId = "web", SecretId = "spent-words" };
        using var backend = BackendFactory.Open(SettingsOf(login), Workshop, new SteppedTime());

        var reads = Enumerable.Range(0, 8).Select(_ => backend.GetValuesAsync(new(["/one/shared"]), TestContext.Current.CancellationToken));
        await Assert.ThrowsAsync<ConfdException>(() => Task.WhenAll(reads));

        string flags = "-auth-type app-role -path hosts -role-id web -secret-id valid-words";
        Assert.Equal(["/one/shared=1"], await RenderAsync($"-backend vault -node {vault.Url} {flags}"));
    }

    [Fact]
    public async Task A_given_token_is_renewed_between_two_reads()
    {
        await vault.StartAsync();
        var token = (await vault.WriteAsync("auth/token/create", "{'policies':['default'],'ttl':'1h'}"))!["auth"]!;
        Prepare("/cubbyhole/none");

        await WhileRunningAsync(With((string)token["client_token"]!), () => UntilRenewedAsync((string)token["accessor"]!));
    }

    [Fact]
    public async Task The_token_of_a_login_is_renewed_after_half_of_its_life()
    {
        await vault.StartAsync();
        await vault.WriteAsync("sys/auth/renewed", "{'type':'userpass'}");
        await vault.WriteAsync("auth/renewed/users/ann", "{'password':'right-words','token_ttl':'1h'}");
        var (time, mask, cancel) = (new SteppedTime(), new SecretMask(), TestContext.Current.CancellationToken);
        var login = new VaultSettings { AuthType = "userpass", AuthPath = "renewed", Username = "ann", Password = "right-words" };
        using var nodes = new HttpNodes("vault", new() { Endpoints = [new(vault.Url)] }, time);
        using var client = new VaultClient(nodes, new VaultLogin(SettingsOf(login)), mask, time);
        await client.EnsureTokenAsync(cancel);

        foreach (var (minutes, isRenewed) in new[] { (29, false), (1, true) })
        {
            time.Advance(TimeSpan.FromMinutes(minutes));
            await client.RenewIfDueAsync(cancel);
            Assert.Equal(isRenewed, (await client.LookUpTokenAsync(cancel)).Data!["last_renewal"] is not null);
        }
    }

    [Theory]
    [InlineData("one/optional", "{'value':'1'}", "/one/optional/db=1")]
    [InlineData("secret/data/optional", "{'data':{'value':'1'}}", "/secret/data/optional/db/data/value=1")]
    public async Task A_key_that_may_not_be_listed_is_missing_only_with_the_setting(string folder, string secret, string line)
    {
        await vault.StartAsync();
        await vault.WriteAsync($"{folder}/db", secret);
        string flags = With(await vault.CreateTokenAsync($"{folder}/* read"));
        Prepare($"/{folder}/db /{folder}/port");

        await AssertKeptAsync(flags, "allow_unlisted in confd.toml");
        await File.WriteAllTextAsync(Workshop["confd.toml"], "allow_unlisted = true");

        Assert.Contains(line, await RenderAsync(flags));
        Assert.DoesNotContain("WARNING", Log, StringComparison.Ordinal);
    }

    // The third request would ask for the engine's version.
    [Theory]
    [InlineData("")]
    [InlineData(" -allow-unlisted")]
    public async Task A_token_that_ends_before_a_list_does_not_make_the_folder_missing(string setting)
    {
        await vault.StartAsync();
        await vault.WriteAsync("secret/data/ending/db", "{'data':{'value':'1'}}");
        await vault.SetPolicyAsync("ending", "secret/* read list");
        var token = (await vault.WriteAsync("auth/token/create", "{'policies':['ending'],'num_uses':2}"))!["auth"]!;
        Prepare("/secret/data/ending");

        await AssertKeptAsync(With((string)token["client_token"]!) + setting, "has expired");
    }

    [Theory]
    [InlineData("{{atoi (getv `/one/quoted/pin`)}}", "")]
    [InlineData("{{atoi (getv `/one/quoted/key`)}}", "")]
    [InlineData("{{getv (getv `/one/quoted/word`)}}", "")]
    [InlineData("{{getv `/one/quoted/odd`}} {{getv `/one/quoted/more`}}", "check_cmd = 'cat {{.src}}; false'")]
    [InlineData("{{range getv `/one/quoted`}}{{end}}", "")]
    [InlineData("{{atoi (getv `/one/quoted`)}}", "")]
    [InlineData("{{atoi (print `x` (getv `/one/quoted/odd`))}}", "")]
    [InlineData("{{getv `/one/quoted`}} {{getv `/one/quoted/key`}}", "check_cmd = 'tr -d 7 <{{.src}}; false'")]
    public async Task No_error_quotes_a_secret(string template, string lines)
    {
        await vault.StartAsync();
        const string Escaped = @"'odd':'hunter&\\\'','more':'hunter-café','list':['hunter-three',98989898]";
        await vault.WriteAsync("one/quoted", $"{{'pin':'7x7','word':'hunter-two','key':'first-line\\nsecond-line',{Escaped}}}");
        Prepare("/one/quoted", template, lines);

        await AssertKeptAsync($"{AsRoot} -status-file {Workshop["status"]}", "***");

        Assert.DoesNotMatch($"7x7|hunter|-line|98989898|{RealVault.RootToken}", Log + Workshop.Read("status"));
    }

    // These logins need GitHub, a certificate, or a method that Vault has dropped.
    [Theory]
    [InlineData("github -auth-token gh-words", "/v1/auth/github/login", """{"token":"gh-words"}""")]
    [InlineData("app-id -app-id app-words -user-id u -path /apps/", "/v1/auth/apps/login", """{"app_id":"app-words","user_id":"u"}""")]
    [InlineData("cert", "/v1/auth/cert/login", "{}")]
    public async Task A_login_sends_the_fields_of_upstream_confd_and_its_refusal_does_not_show_them(string flags, string path, string body)
    {
        var logins = new List<(string?, string)>();
        await using var server = await LoopbackServer.StartAsync(async context =>
        {
            string received = await new StreamReader(context.Request.Body).ReadToEndAsync();
            logins.Add((context.Request.Path.Value, received));
            context.Response.StatusCode = 400;
            await context.Response.WriteAsync(new JsonObject { ["errors"] = new JsonArray($"bad {received}") }.ToJsonString());
        });
        Prepare("/a");

        await AssertKeptAsync($"-backend vault -node {server.Url} -auth-type {flags}", "the status 400 (bad {");

        Assert.Equal([(path, body)], logins);
        Assert.DoesNotContain("-words", Log, StringComparison.Ordinal);
    }

    [Fact]
    public void Each_login_of_a_pod_has_its_present_token()
    {
        var pod = new VaultSettings { AuthType = "kubernetes", RoleId = "web", ServiceAccountFile = Workshop["jwt"] };
        var login = new VaultLogin(Workshop.Settings with { Vault = pod });

        foreach (string token in (string[])["first", "second"])
        {
            File.WriteAllText(Workshop["jwt"], token);
            Assert.Equal($$"""{"jwt":"{{token}}","role":"web"}""", login.CreateBody(new SecretMask()).ToJsonString());
        }
    }

    [Theory]
    [InlineData(404, "", "not as Vault does")]
    [InlineData(404, """{"message":"no route"}""", "not as Vault does")]
    [InlineData(200, "<html>Log in</html>", "not as Vault does")]
    [InlineData(200, """{"data":{"keys":[]}}""", "not as Vault does")]
    [InlineData(503, """{"errors":["Vault is sealed"]}""", "Vault is sealed")]
    [InlineData(429, """{"errors":["rate limit quota exceeded"]}""", "rate limit")]
    public async Task A_server_that_cannot_answer_keeps_the_file(int status, string body, string reason)
    {
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            (context.Response.StatusCode, context.Response.Headers.RetryAfter) = (status, "3600");
            return context.Response.WriteAsync(body);
        });
        Prepare("/a");

        await AssertKeptAsync($"-backend vault -node {server.Url} -auth-type token -auth-token t", reason);
    }

    [Theory]
    [InlineData("-auth-token t", "you have to set the auth type")]
    [InlineData("-auth-type approle", "approle is not app-role")]
    [InlineData("-auth-type token", "auth-token is missing from configuration")]
    [InlineData("-auth-type app-role -role-id r", "secret-id is missing from configuration")]
    [InlineData("-auth-type token -auth-token to\nken", "a character that no token has")]
    public async Task A_login_that_cannot_work_fails_the_validation(string flags, string reason)
    {
        Prepare("/a");

        await AssertKeptAsync($"-validate -backend vault {flags}", reason);
    }

    private ConfdSettings SettingsOf(VaultSettings login) =>
        Workshop.Settings with { Backend = "vault", Nodes = [vault.Url], Vault = login };

    private async Task UntilRenewedAsync(string accessor)
    {
        using var late = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while ((await vault.WriteAsync("auth/token/lookup-accessor", $"{{'accessor':'{accessor}'}}"))!["data"]!["last_renewal"] is null)
        {
            await Task.Delay(50, late.Token);
        }
    }

    private string With(string token) => $"-backend vault -node {vault.Url} -auth-type token -auth-token {token}";
}
