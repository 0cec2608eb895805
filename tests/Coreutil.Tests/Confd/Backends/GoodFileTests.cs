using System.Diagnostics;
using Coreutil.Confd.Settings;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>A store that refuses, or a server that is no store, must not empty a file.</summary>
public sealed class GoodFileTests : IDisposable
{
    private static readonly string[] _modes = ["onetime", "interval", "watch"];

    private readonly Workshop _workshop = new();

    public void Dispose() => _workshop.Dispose();

    [Theory]
    [SlowTest]
    [InlineData(404, "")]
    [InlineData(404, "<html>Not Found</html>")]
    [InlineData(404, """{"code":404,"message":"no route"}""")]
    [InlineData(403, "<html>Forbidden</html>")]
    [InlineData(401, "")]
    [InlineData(204, "")]
    [InlineData(200, "")]
    [InlineData(200, "<html>Log in</html>")]
    [InlineData(200, "[]")]
    [InlineData(200, "{}")]
    [InlineData(200, """{"header":{}}""")]
    public async Task Another_server_is_an_error_for_every_backend_in_every_mode(int status, string body)
    {
        await using var server = await LoopbackServer.StartAsync(context => AnswerAsync(context, status, body));

        foreach (string backend in (string[])["etcd", "etcdv3", "consul", "redis"])
        {
            await AssertKeptAsync(settings => settings with { Backend = backend, Nodes = [server.Url.Authority] });
        }

        await AssertKeptAsync(settings => settings with { IsForkForm = true, Nodes = [server.Url.Authority] });
    }

    [Fact]
    public async Task Keys_that_Consul_hides_are_an_error_in_every_mode()
    {
        await using var server = await LoopbackServer.StartAsync(new FakeConsul("app/a") { MayRead = _ => false }.AnswerAsync);

        await AssertKeptAsync(settings => settings with { Backend = "consul", Nodes = [server.Url.Authority] }, "an ACL hides");
    }

    // The proxy passes only the v2 API of an etcd 3, where no key exists.
    [Theory]
    [InlineData(403, "<html>Forbidden</html>")]
    [InlineData(200, "<html>Log in</html>")]
    public async Task A_proxy_that_refuses_v3_does_not_select_the_v2_keys(int status, string body)
    {
        await using var server = await LoopbackServer.StartAsync(context => context.Request.Path.Value switch
        {
            "/v2/members" => AnswerAsync(context, 200, """{"members":[]}"""),
            "/v2/keys/app" => AnswerAsync(context, 404, """{"errorCode":100,"message":"Key not found","cause":"/app","index":3}"""),
            _ => AnswerAsync(context, status, body),
        });

        await AssertKeptAsync(settings => settings with { IsForkForm = true, Nodes = [server.Url.Authority] }, "set --etcd-api v2");
    }

    [Theory]
    [SlowTest]
    [InlineData(ApiVersion.V2, "Insufficient credentials")]
    [InlineData(ApiVersion.V3, "permission denied")]
    public async Task A_role_of_etcd_gets_its_own_keys_in_a_watch_and_an_error_for_others(ApiVersion api, string reason)
    {
        await using var etcd = await RealEtcd.StartAsync(hasV2: api == ApiVersion.V2, "--bcrypt-cost", "4");
        using var http = etcd.Connect("root", "root");
        IAuthApi auth = api == ApiVersion.V2 ? new AuthApi(http) : new GatewayAuth(new Gateway(http));
        IKeysApi keys = api == ApiVersion.V2 ? new KeysApi(http) : new GatewayKeys(new Gateway(http), TimeProvider.System);
        await keys.SetAsync("/app/a", "1", new SetOptions(), Cancel);
        await auth.CreateRoleAsync("reader", Cancel);
        await auth.GrantAsync(new("reader", ["/app/a*", "/app/a/*", "/app/b*", "/app/b/*"], []), Cancel);
        await auth.SetUserAsync("reader", "word", Cancel);
        await auth.GrantRolesAsync("reader", ["reader"], Cancel);
        await auth.SetUserAsync("root", "root", Cancel);
        await auth.EnableAsync(Cancel);
        ConfdSettings AsReader(ConfdSettings settings) =>
            settings with { IsForkForm = true, EtcdApi = api, Nodes = [etcd.Url.Authority], Username = "reader", Password = "word" };

        await AssertKeptAsync(AsReader, reason);

        RunningConfd.Prepare(_workshop, "/app/a", "/app/b");
        await using var confd = new RunningConfd(_workshop, AsReader(_workshop.Settings) with { IsWatching = true });
        await _workshop.UntilAsync("out", text => text == "1");
        await keys.SetAsync("/app/a", "2", new SetOptions(), Cancel);
        await _workshop.UntilAsync("out", text => text == "2");
        Assert.Single(_workshop.Log, line => line.StartsWith("Cannot watch /app", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_role_of_etcd_3_for_the_keys_below_a_directory_reads_that_directory()
    {
        await using var etcd = await RealEtcd.StartAsync(hasV2: false, "--bcrypt-cost", "4");
        using var http = etcd.Connect("root", "root");
        var auth = new GatewayAuth(new Gateway(http));
        await new GatewayKeys(new Gateway(http), TimeProvider.System).SetAsync("/app/a", "1", new SetOptions(), Cancel);
        await auth.CreateRoleAsync("reader", Cancel);
        await auth.GrantAsync(new("reader", ["/app/*"], []), Cancel);
        await auth.SetUserAsync("reader", "word", Cancel);
        await auth.GrantRolesAsync("reader", ["reader"], Cancel);
        await auth.SetUserAsync("root", "root", Cancel);
        await auth.EnableAsync(Cancel);
        var reader = _workshop.Settings with { Nodes = [etcd.Url.Authority], Username = "reader", Password = "word", IsOneTime = true };

        foreach (string backend in (string[])["etcd", "etcdv3"])
        {
            RunningConfd.Prepare(_workshop, "/app");
            await using var confd = new RunningConfd(_workshop, reader with { Backend = backend });
            Assert.Equal((backend, 0, "1"), (backend, await confd.ExitCode.Soon(), _workshop.Read("out")));
        }
    }

    [Fact]
    public async Task A_missing_file_or_a_web_page_in_its_place_is_an_error_in_every_mode()
    {
        await AssertKeptAsync(settings => settings with { Backend = "file", Files = [_workshop["keys"]] }, "no such file");
        await File.WriteAllTextAsync(_workshop["keys"], "<html>Not Found</html>", Cancel);
        await AssertKeptAsync(settings => settings with { Backend = "file", Files = [_workshop["keys"]] }, "no map of keys");
    }

    // Root may read everything, so confd runs in a process without that capability.
    [Fact]
    public async Task An_unreadable_directory_of_keys_is_an_error()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess && File.Exists("/usr/bin/setpriv"), "needs root and setpriv");
        RunningConfd.Prepare(_workshop, "/app");
        Directory.CreateDirectory(_workshop["keys/inner"]);
        await File.WriteAllTextAsync(_workshop["keys/inner/app.yml"], "app: {a: 1}", Cancel);
        File.SetUnixFileMode(_workshop["keys/inner"], UnixFileMode.None);
        string[] call =
        [
            "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all", Path.Combine(AppContext.BaseDirectory, "coreutil"),
            "confd", "file", "--onetime", "--file", _workshop["keys"], "--confdir", _workshop[""], "--config-file", "/dev/null",
        ];

        using var confd = Process.Start(new ProcessStartInfo("/usr/bin/setpriv", call) { RedirectStandardError = true })!;
        string log = await confd.StandardError.ReadToEndAsync(Cancel);
        await confd.WaitForExitAsync(Cancel);

        Assert.Contains($"open {_workshop["keys"]}: permission denied for '{_workshop["keys/inner"]}", log, StringComparison.Ordinal);
        Assert.Equal((1, "good"), (confd.ExitCode, _workshop.Read("out")));
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private static Task AnswerAsync(HttpContext context, int status, string body)
    {
        context.Response.StatusCode = status;
        return body.Length > 0 ? context.Response.WriteAsync(body, context.RequestAborted) : Task.CompletedTask;
    }

    /// <summary>Runs confd in each mode until it logs an error.</summary>
    private static async Task AssertKeptAsync(Func<ConfdSettings, ConfdSettings> configure, string reason = "")
    {
        foreach (string mode in _modes)
        {
            using var workshop = new Workshop { LeastLevel = LogLevel.Error };
            RunningConfd.Prepare(workshop, "/app");
            var settings = configure(workshop.Settings) with { IsOneTime = mode == "onetime", IsWatching = mode == "watch" };
            await using (var confd = new RunningConfd(workshop, settings))
            {
                await workshop.UntilLoggedAsync(reason);
                Assert.True(!settings.IsOneTime || await confd.ExitCode.Soon() == 1, $"{settings.Backend} reports success");
            }

            Assert.Equal((settings.Backend, mode, "good"), (settings.Backend, mode, workshop.Read("out")));
        }
    }
}
