using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Proxy.Control;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.WebSockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress.md
public sealed class IngressTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData("/a%2Fb%2f%7E?x=%26&y=a+b")]
    [InlineData("//a/../b;c|d%zz?")]
    public async Task The_target_and_the_headers_pass_unchanged(string target)
    {
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(http =>
        {
            http.Response.Headers.SetCookie = new([$"{http.Request.Headers.Cookie}", "b=2"]);
            http.Response.Headers.StrictTransportSecurity = "max-age=1";
            return http.Response.WriteAsync($"{http.Request.Host} {http.Features.Get<IHttpRequestFeature>()!.RawTarget}");
        })));

        string answer = await _bench.GetAsync(target, "127.0.0.1:81", "Cookie: a=ä\r\n");

        Assert.EndsWith($"127.0.0.1:81 {target}", answer, StringComparison.Ordinal);
        Assert.Matches("Set-Cookie: a=ä\r\nSet-Cookie: b=2\r\n(.*\n)*Strict-Transport-Security: max-age=1", answer);
    }

    [Theory]
    [SlowTest]
    [InlineData("A.test.", "/api/x", "(?s) 200 .*api$")]
    [InlineData("a.test", "/admin/../api", " 404 ")]
    [InlineData("a.test", "/apix", " 503 ")]
    [InlineData("a.test", "/api/%2e%2e/x", " 503 ")]
    [InlineData("b.test", "/x?y", @"(?s) 308 .*Location: https://b.test/x\?y\r")]
    [InlineData("b.test", "/.well-known/acme-challenge/t-1", @"(?s) 200 .*\nt-1\.print$")]
    [InlineData("b.test", "/.well-known/acme-challenge/<b>", " 308 ")]
    [InlineData("a.test", "/.well-known/acme-challenge/t-1", " 503 ")]
    [InlineData("c.test", "/", " 404 ")]
    [InlineData("c.test", "/.well-known/acme-challenge/t_1", @"(?s) 200 .*\nt_1\.print$")]
    [InlineData("a.test", "/api?a=1", "(?s) 200 .*api$")]
    public async Task The_host_and_the_longest_prefix_choose_the_answer(string host, string target, string answer)
    {
        string api = await _bench.ServeAsync(http => http.Response.WriteAsync("api"));
        ProxyRoute plain = new("a.test", "", true, [], GetsChallenges: true);
        await _bench.StartAsync(new([plain, new("a.test", "/api", true, [api]), new("b.test", "", false, [api])], [])
        {
            Thumbprint = "print",
        });

        Assert.Matches(answer, await _bench.GetAsync(target, host));
    }

    [Theory]
    [InlineData("10.0.0.0/8", "127.0.0.1 127.0.0.1 http 127.0.0.1 ")]
    [InlineData("127.0.0.0/8", "192.0.2.2 192.0.2.2 https evil x")]
    public async Task Forwarded_headers_count_only_from_a_trusted_proxy(string trusted, string seen)
    {
        string[] names = ["X-Forwarded-For", "X-Real-IP", "X-Forwarded-Proto", "X-Forwarded-Host", "X_Forwarded_For"];
        string[] values = ["192.0.2.1, 192.0.2.2", "192.0.2.1", "https", "evil", "x"];
        string echo = await _bench.ServeAsync(
            http => http.Response.WriteAsync(string.Join(' ', names.Select(name => $"{http.Request.Headers[name]}"))));
        await _bench.StartAsync(TableOf(echo) with { TrustedProxies = [trusted] });

        string answer = await _bench.GetAsync("/", headers: string.Concat(names.Zip(values, (name, value) => $"{name}: {value}\r\n")));

        Assert.EndsWith($"\n{seen}", answer, StringComparison.Ordinal);
    }

    [Theory]
    [SlowTest]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_large_upload_passes_an_instance_that_refuses(int version)
    {
        string summer = await _bench.ServeAsync(
            async http => await http.Response.Body.WriteAsync(await SHA256.HashDataAsync(http.Request.Body)));
        string closed = $"127.0.0.1:{FreePorts.Next()}";
        await _bench.StartAsync(TableOf(summer, closed));
        using var client = _bench.NewClient(version);
        byte[] body = new byte[32 << 20];
        new Random(1).NextBytes(body);

        using var answer = await client.PostAsync(client.BaseAddress, new ByteArrayContent(body), Cancel);

        Assert.Equal(SHA256.HashData(body), await answer.Content.ReadAsByteArrayAsync(Cancel));
        Assert.Single(_bench.Log, line => line.StartsWith($"the instance at {closed} accepts no connection", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(413, 16 << 20)]
    [InlineData(204, 0)]
    public async Task An_answer_that_is_early_or_has_a_needless_body_keeps_its_status(int status, int uploaded)
    {
        using var instance = new TcpListener(IPAddress.Loopback, 0);
        instance.Start();
        await _bench.StartAsync(TableOf($"{instance.LocalEndpoint}"));
        using var client = _bench.NewClient(1);

        var answer = client.PostAsync(client.BaseAddress, new ByteArrayContent(new byte[uploaded]), Cancel);
        using (var served = await instance.AcceptSocketAsync(Cancel))
        {
            await served.ReceiveAsync(new byte[4096], Cancel);
            await served.SendAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 {status} X\r\nContent-Length: 2\r\n\r\nno"), Cancel);
        }

        Assert.Equal(status, (int)(await answer).StatusCode);
    }

    [Theory]
    [InlineData("")]
    [InlineData("x")]
    public async Task A_POST_that_an_instance_has_received_is_not_repeated(string body)
    {
        using var instance = new TcpListener(IPAddress.Loopback, 0);
        instance.Start();
        await _bench.StartAsync(TableOf($"{instance.LocalEndpoint}"));
        using var client = _bench.NewClient(1);

        var answer = client.PostAsync(client.BaseAddress, new StringContent(body), Cancel);
        using var first = await instance.AcceptSocketAsync(Cancel);
        await first.ReceiveAsync(new byte[4096], Cancel);
        first.Shutdown(SocketShutdown.Send);

        Assert.Same(answer, await Task.WhenAny(answer, instance.AcceptSocketAsync(Cancel).AsTask()));
        Assert.Equal(502, (int)(await answer).StatusCode);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task An_event_stream_is_not_buffered(int version)
    {
        var opened = new TaskCompletionSource();
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(async http =>
        {
            http.Response.ContentType = "text/event-stream";
            await http.Response.Body.FlushAsync();
            await opened.Task;
            await http.Response.WriteAsync("data: 1\n");
            await Task.Delay(Timeout.Infinite, http.RequestAborted);
        })));
        using var client = _bench.NewClient(version);

        using var events = new StreamReader(await client.GetStreamAsync(client.BaseAddress, Cancel));
        opened.SetResult();

        Assert.Equal("data: 1", await events.ReadLineAsync(Cancel));
    }

    [Theory]
    [SlowTest]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_WebSocket_outlasts_its_route_and_its_proxy(int version)
    {
        var sockets = new WebSocketMiddleware(EchoAsync, Options.Create(new WebSocketOptions()), NullLoggerFactory.Instance);
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(sockets.Invoke)));
        using var client = _bench.NewClient(version);
        using var socket = new ClientWebSocket();
        (socket.Options.HttpVersion, socket.Options.HttpVersionPolicy) = (client.DefaultRequestVersion, client.DefaultVersionPolicy);
        await socket.ConnectAsync(new($"wss://127.0.0.1:{_bench.Https}/"), client, Cancel);

        await _bench.StartAsync(TableOf());
        await socket.SendAsync("hello"u8.ToArray(), WebSocketMessageType.Text, endOfMessage: true, Cancel);

        Assert.Equal(5, (await socket.ReceiveAsync(new byte[9], Cancel)).Count);

        static async Task EchoAsync(HttpContext http)
        {
            using var socket = await http.WebSockets.AcceptWebSocketAsync();
            byte[] text = new byte[9];
            int count = (await socket.ReceiveAsync(text, default)).Count;
            await socket.SendAsync(text[..count], WebSocketMessageType.Text, endOfMessage: true, default);
            await socket.ReceiveAsync(text, default);
        }
    }

    [Fact]
    public async Task The_log_has_no_query_and_the_metrics_no_unknown_host()
    {
        await _bench.StartAsync(TableOf() with { LogsRequests = true });

        await _bench.GetAsync("/a\"b?token=1");
        await _bench.GetAsync("/", "other.test");

        Assert.StartsWith("127.0.0.1 \"GET http://127.0.0.1/a\\\"b\" 503 ", _bench.Log.First(), StringComparison.Ordinal);
        string metrics = (await _bench.AskAsync(new(WithMetrics: true)))!.Metrics!;
        Assert.Contains("{route=\"127.0.0.1\",status=\"5xx\"} 1\n", metrics, StringComparison.Ordinal);
        Assert.DoesNotContain("other.test", metrics, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("10.0.0.0/8", "Forwarded", "for=192.0.2.1", "")]
    [InlineData("10.0.0.0/8", "Upgrade-Insecure-Requests", "1", "1")]
    [InlineData("127.0.0.0/8", "X-Forwarded-For", "192.0.2.1, unknown", "127.0.0.1")]
    [InlineData("127.0.0.0/8", "X-Forwarded-For", "192.0.2.1, ::ffff:192.0.2.2", "192.0.2.2")]
    public async Task The_program_sees_only_what_the_caller_can_vouch_for(string trusted, string name, string value, string seen)
    {
        string echo = await _bench.ServeAsync(http => http.Response.WriteAsync($"<{http.Request.Headers[name]}>"));
        await _bench.StartAsync(TableOf(echo) with { TrustedProxies = [trusted] });

        Assert.EndsWith($"<{seen}>", await _bench.GetAsync("/", headers: $"{name}: {value}\r\n"), StringComparison.Ordinal);
    }
}
