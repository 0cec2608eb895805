using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using Coreutil.Http;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Sites;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Proxy;

// docs/reference/sites.md, "Passwords".
public sealed class IngressPasswordTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();
    private readonly ConcurrentQueue<string> _seenLogins = [];

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task Only_a_listed_user_passes_and_the_program_gets_no_password()
    {
        string hash = $"$2y{Passwords.Hash("hashed", 4)[3..]}";
        var route = await ServeAsync();
        await StartAsync(route.GuardedBy($"# team\r\nann:é: x\r\n\r\nbob:{hash}\n"));

        Assert.Contains("WWW-Authenticate: Basic ", await _bench.GetAsync("/"), StringComparison.Ordinal);
        Assert.StartsWith("HTTP/1.1 401", await _bench.GetAsync("/", headers: "Authorization: Basic ?\r\n"), StringComparison.Ordinal);
        foreach (string wrong in (string[])["ann", "ann:", ":", "ann:é", "ann:hashed", "eve:hashed", "# team:", $"bob:{hash}"])
        {
            Assert.Equal((wrong, "401"), (wrong, await StatusAsync("/", wrong)));
        }

        Assert.Equal(("200", "200"), (await StatusAsync("/", "ann:é: x"), await StatusAsync("/", "bob:hashed")));
        Assert.Equal(["", ""], _seenLogins);

        await _bench.AskAsync(new(new([route.GuardedBy($"bob:{Passwords.Hash("new", 4)}")], [])));
        Assert.Equal(("401", "200"), (await StatusAsync("/", "bob:hashed"), await StatusAsync("/", "bob:new")));
    }

    [Theory]
    [InlineData("")]
    [InlineData("ann:")]
    [InlineData("ann:$apr1$salt$hash")]
    [InlineData("ann:$2a$31$.....................................................")]
    [InlineData("ann:1\nann:2")]
    public async Task An_empty_or_invalid_secret_closes_the_route(string users)
    {
        await StartAsync((await ServeAsync()).GuardedBy(users));

        Assert.Equal("503", await StatusAsync("/", users.Split('\n')[0]));
        Assert.Empty(_seenLogins);
    }

    [Fact]
    public async Task It_holds_for_each_spelling_of_the_path()
    {
        var open = await ServeAsync();
        await StartAsync(open, open.GuardedBy("ann:1") with { Prefix = "/admin" }, open with { Prefix = "/admin/public" });
        const string Spellings = @"/admin /admin/ /admin?a /ADMIN //admin /%61dmin /%2561dmin /admin%2Fa /%2Fadmin /admin;a /;a/admin "
            + @"/admin. /admin%20 /admin\a /./admin /a/../admin /a/..%2Fadmin /a/..;/admin /admin/../a /admin/public/..%2Fa "
            + "/admin/public/%2e%2e/a http://127.0.0.1/admin";

        foreach (string path in Spellings.Split(' '))
        {
            Assert.True(await StatusAsync(path) is "401" or "404", path);
        }

        Assert.Equal("400", await StatusAsync("/admin#a"));
        Assert.Empty(_seenLogins);
        foreach (string path in (string[])["/", "/administrator", "/a/admin", "/?/../admin", "/admin/public/a"])
        {
            Assert.Equal((path, "200"), (path, await StatusAsync(path)));
        }
    }

    [Fact]
    public async Task Wrong_passwords_hold_up_neither_another_route_nor_a_known_user()
    {
        var open = await ServeAsync();
        string users = $"ann:{Passwords.Hash("1", 4)}\nbob:{Passwords.OfNobody(10)}";
        await StartAsync(open, open.GuardedBy(users) with { Prefix = "/admin" });
        Assert.Equal("200", await StatusAsync("/admin", "ann:1"));
        var requests = Enumerable.Range(0, 200).Select(guess => RawBench.RequestOf("GET", "/admin", HeaderOf($"bob:{guess}")));
        var guessers = await Task.WhenAll(requests.Select(request => ProxyBench.ConnectAsync(_bench.Http, request)));

        Assert.Equal(("200", "200"), (await StatusAsync("/"), await StatusAsync("/admin", "ann:1")));

        Assert.InRange(guessers.Count(guesser => guesser.DataAvailable), 0, guessers.Length / 2);
        Array.ForEach(guessers, guesser => guesser.Dispose());
    }

    [Fact]
    [SlowTest]
    public async Task A_request_that_waits_for_a_successor_does_not_get_one_with_a_password()
    {
        var open = await ServeAsync();
        await StartAsync(open with { Endpoints = [$"127.0.0.1:{FreePorts.Next()}"] });
        var waiting = StatusAsync("/");
        while (_bench.Log.IsEmpty)
        {
            await Task.Delay(20, ProxyBench.Cancel);
        }

        await _bench.AskAsync(new(new([open.GuardedBy("ann:1")], [])));

        Assert.Equal("503", await waiting);
    }

    [Fact]
    [SlowTest]
    public async Task A_replaced_proxy_soon_takes_no_request_because_its_table_is_old()
    {
        _bench.Limits = new() { ClientTimeout = TimeSpan.FromSeconds(5) };
        string instance = await _bench.ServeAsync(async http =>
        {
            await http.Response.Body.FlushAsync();
            await Task.Delay(http.Request.Path == "/endless" ? Timeout.Infinite : 0, http.RequestAborted);
        });
        await _bench.StartAsync(ProxyBench.TableOf(instance));
        using var client = await RawHttp2.ConnectAsync(_bench.Https);
        await client.ReadHeadAsync(await client.OpenAsync("GET", "/endless"));

        await _bench.StartAsync(table: null);

        string? status = "200";
        for (int attempt = 0; attempt < 120 && status == "200"; attempt++)
        {
            await Task.Delay(500, ProxyBench.Cancel);
            status = (await client.ReadResponseAsync(await client.OpenAsync("GET", "/")))?.Status;
        }

        Assert.Equal("421", status);
    }

    [Fact]
    public async Task A_proxy_that_ignores_the_guard_has_no_instance()
    {
        var request = new ProxyRequest(new([(await ServeAsync()).GuardedBy("ann:1")], []));
        var json = JsonSerializer.SerializeToNode(request, ProxyJson.Default.ProxyRequest)!;
        json["table"]!["routes"]![0]!.AsObject().Remove("guard");

        await _bench.StartAsync(json.Deserialize(ProxyJson.Default.ProxyRequest)!.Table);

        Assert.Equal("503", await StatusAsync("/"));
    }

    [Fact]
    public async Task A_path_that_may_mean_two_routes_needs_a_user_of_both()
    {
        var route = await ServeAsync();
        await StartAsync(route.GuardedBy("ann:1\nboth:3"), route.GuardedBy("bob:2\nboth:3") with { Prefix = "/admin" });

        Assert.Equal("401", await StatusAsync("/ADMIN", "ann:1"));
        Assert.Equal("401", await StatusAsync("/ADMIN", "bob:2"));
        Assert.Equal("200", await StatusAsync("/ADMIN", "both:3"));
    }

    [Fact]
    public async Task A_secure_route_asks_for_no_password_without_TLS()
    {
        await StartAsync(new ProxyRoute("127.0.0.1", "", AllowsHttp: false, []).GuardedBy("ann:1"));

        Assert.Equal("308", await StatusAsync("/"));
    }

    [Fact]
    public async Task A_password_that_was_not_checked_in_time_opens_nothing()
    {
        var http = new DefaultHttpContext { RequestAborted = new(canceled: true) };
        http.Request.Headers.Authorization = $"basic {Convert.ToBase64String("ann:wrong"u8)}";

        var refusal = await new PasswordGate(new SteppedTime()).JudgeAsync(http, [new($"ann:{Passwords.OfNobody(4)}")], "client").Soon();

        Assert.Equal(429, refusal?.Status);
    }

    private static string HeaderOf(string login) => $"Authorization: Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes(login))}\r\n";

    private async Task<string> StatusAsync(string target, string? login = null) =>
        (await _bench.GetAsync(target, headers: login is null ? "" : HeaderOf(login))).Split(' ')[1];

    private Task StartAsync(params ProxyRoute[] routes) => _bench.StartAsync(new(routes, []));

    private async Task<ProxyRoute> ServeAsync()
    {
        string instance = await _bench.ServeAsync(http =>
        {
            _seenLogins.Enqueue($"{http.Request.Headers.Authorization}");
            return http.Response.WriteAsync("ok");
        });
        return ProxyBench.TableOf(instance).Routes[0];
    }
}
