using System.Security.Cryptography;
using System.Text;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;
using static Coreutil.Tests.Proxy.RawBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress-http.md
public sealed class IngressHeaderTests : IAsyncDisposable
{
    private const string Switching = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n";
    private readonly RawBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData("Transfer-Encoding: chunked", "2\r\n{}\r\n0\r\n\r\n", true)]
    [InlineData("Connection: close", "{}", true)]
    [InlineData("Transfer-Encoding: chunked", "", false)]
    [InlineData("Transfer-Encoding: chunked", "no size\r\n0\r\n\r\n", false)]
    public async Task The_headers_of_a_stream_do_not_wait_for_its_body(string framing, string rest, bool isComplete)
    {
        var received = new TaskCompletionSource();
        await _bench.StartScriptAsync(async request =>
        {
            await request.Connection.WriteAsync($"HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\n{framing}\r\n\r\n");
            await received.Task.WaitAsync(RawSockets.Timeout);
            await request.Connection.WriteAsync(rest);
            return false;
        });
        await _bench.Client.WriteAsync(RequestOf("GET", "/"));

        var head = await _bench.Client.ReadHeadAsync();
        received.SetResult();
        var response = await _bench.Client.ReadBodyAsync(head!);

        Assert.Equal(("200", isComplete, isComplete ? "{}" : ""), (response.Status, response.IsComplete, response.Body));
    }

    [Theory]
    [InlineData("Content-Length: 2", "(?s)^HTTP/1.1 200 .*\nok$")]
    [InlineData("Content-Length: 1", "^HTTP/1.1 502 ")]
    [InlineData("Strict-Transport-Security: a\r\nStrict-Transport-Security: b", "Security: a\r\nStrict-Transport-Security: b\r")]
    public async Task A_response_may_repeat_a_header_unless_its_length_is_in_doubt(string headers, string expected)
    {
        await _bench.StartAsync(_ => $"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n{headers}\r\n\r\nok");

        Assert.Matches(expected, $"{await _bench.SendAsync("GET")}");
    }

    [Theory]
    [InlineData("GET", "my-tunnel")]
    [InlineData("POST", "tcp")]
    [InlineData("GET", "WebSocket")]
    [InlineData("GET", "SPDY/3.1")]
    public async Task An_upgrade_opens_a_tunnel(string method, string protocol)
    {
        await _bench.StartScriptAsync(async request =>
        {
            await request.Connection.WriteAsync($"{Switching}Upgrade: {string.Concat(request.Head.ValuesOf("Upgrade"))}\r\n\r\n");
            await request.Connection.WriteAsync(await request.Connection.ReadAsync(4));
            return false;
        });

        var response = await _bench.SendAsync(method, headers: $"Connection: Upgrade\r\nUpgrade: {protocol}\r\n");
        await _bench.Client.WriteAsync("ping");

        Assert.Equal([protocol], response.ValuesOf("Upgrade"));
        Assert.Equal("ping", await _bench.Client.ReadAsync(4));
    }

    [Theory]
    [InlineData("h2c")]
    [InlineData("my-tunnel, H2C")]
    [InlineData("SPDY/3.1, h2c")]
    [InlineData("TLS/1.2")]
    [InlineData("h2")]
    [InlineData("HTTP/2.0")]
    public async Task No_upgrade_lets_requests_bypass_the_routes(string protocols)
    {
        await _bench.StartAsync(_ => $"{Switching}Upgrade: h2c\r\n\r\n");

        var response = await _bench.SendAsync("GET", headers: $"Connection: Upgrade\r\nUpgrade: {protocols}\r\n");

        Assert.Empty(_bench.Requests.Single().Head.ValuesOf("Upgrade"));
        Assert.Equal("502", response.Status);
    }

    [Fact]
    public async Task A_WebSocket_of_HTTP2_may_have_a_needless_key()
    {
        await _bench.StartAsync(request =>
        {
            // RFC 6455, 4.2.2
            string key = $"{request.Head.ValuesOf("Sec-WebSocket-Key")[0]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
            byte[] hash = CryptographicOperations.HashData(HashAlgorithmName.SHA1, Encoding.ASCII.GetBytes(key));
            return $"{Switching}Upgrade: websocket\r\nSec-WebSocket-Accept: {Convert.ToBase64String(hash)}\r\n\r\n";
        });
        using var client = await RawHttp2.ConnectAsync(_bench.Proxy.Https);

        int stream = await client.OpenAsync(
            "CONNECT", "/", [(":protocol", "websocket"), ("sec-websocket-key", "AAAAAAAAAAAAAAAAAAAAAA==")], hasBody: true);

        Assert.Equal("200", (await client.ReadHeadAsync(stream))?.Status);
    }

    [Theory]
    [InlineData("127.0.0.0/8", "https, https", "\nhttps$")]
    [InlineData("127.0.0.0/8", "HTTPS", "\nhttps$")]
    [InlineData("127.0.0.0/8", "https\r\nX-Forwarded-Proto: http", "\nhttps$")]
    [InlineData("127.0.0.0/8", "http, https", " 308 ")]
    [InlineData("10.0.0.0/8", "https, https", " 308 ")]
    public async Task The_first_scheme_of_a_trusted_list_is_the_visitors(string trusted, string schemes, string expected)
    {
        string echo = await _bench.Proxy.ServeAsync(http => http.Response.WriteAsync($"{http.Request.Headers["X-Forwarded-Proto"]}"));
        await _bench.Proxy.StartAsync(new([new("127.0.0.1", "", AllowsHttp: false, [echo])], []) { TrustedProxies = [trusted] });

        Assert.Matches(expected, await _bench.Proxy.GetAsync("/", headers: $"X-Forwarded-Proto: {schemes}\r\n"));
    }

    [Fact]
    public async Task The_ingress_follows_no_redirect_and_keeps_no_cookie()
    {
        await _bench.StartAsync(_ => "HTTP/1.1 302 Très bien\r\nLocation: /next\r\nSet-Cookie: session=1\r\nContent-Length: 0\r\n\r\n");

        await _bench.SendAsync("GET");
        var response = await _bench.SendAsync("GET");

        Assert.Equal(("HTTP/1.1 302 Found", 2), (response.FirstLine, _bench.Requests.Count));
        Assert.Empty(_bench.Requests.Last().Head.ValuesOf("Cookie"));
    }

    [Fact]
    public async Task An_open_route_gets_the_login_and_the_query_of_an_absolute_target()
    {
        await _bench.StartAsync(_ => Ok);

        await _bench.SendAsync("GET", "http://127.0.0.1/a?b=1", "Authorization: Bearer 1\r\n");

        var head = _bench.Requests.Single().Head;
        Assert.Equal(("GET /a?b=1 HTTP/1.1", "Bearer 1"), (head.FirstLine, Assert.Single(head.ValuesOf("Authorization"))));
    }
}
