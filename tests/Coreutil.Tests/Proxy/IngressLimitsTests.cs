using System.Diagnostics;
using System.Net;
using Coreutil.Proxy.Ingress;
using Coreutil.Tests.Shared;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress-http.md, "Limits". Each limit is reached, released and reached again.
public sealed class IngressLimitsTests : IAsyncDisposable
{
    private const int Rounds = 2;
    private const string Get = "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n";
    private static readonly TimeSpan _short = TimeSpan.FromSeconds(1.1);
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData(17_000, 1, 1, 414)]
    [InlineData(1, 201, 1, 431)]
    [InlineData(1, 1, 33_000, 431)]
    public async Task A_request_past_a_limit_is_refused(int path, int headers, int length, int status)
    {
        await using var instance = await StartAsync(_ => RawBench.Ok);
        for (int round = 0; round < Rounds; round++)
        {
            Assert.Matches($"^HTTP/1.1 {status}", await _bench.GetAsync(new('/', path), headers: HeadersOf(headers, length)));
            Assert.Matches("^HTTP/1.1 200", await _bench.GetAsync(new('/', 16_000), headers: HeadersOf(190, 160)));
        }
    }

    [Fact]
    public async Task A_response_with_too_large_headers_is_refused()
    {
        await using var instance = await StartAsync(request =>
        {
            int length = request.ValuesOf("Large") is [] ? 64_000 : 66_000;
            return $"HTTP/1.1 204 No Content\r\n{HeadersOf(1, length)}\r\n";
        });
        for (int round = 0; round < Rounds; round++)
        {
            Assert.Matches("^HTTP/1.1 502", await _bench.GetAsync("/", headers: "Large: 1\r\n"));
            Assert.Matches("^HTTP/1.1 204", await _bench.GetAsync("/"));
        }
    }

    [Theory]
    [SlowTest]
    [InlineData(true, "")]
    [InlineData(false, "GET / HTTP/1.1\r\nHo")]
    [InlineData(false, "POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\n1")]
    public async Task A_slow_client_is_cut_off(bool isTls, string begin)
    {
        _bench.Limits = new() { ClientTimeout = _short };
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(http => http.Request.Body.CopyToAsync(Stream.Null))));

        await ExpectEndsAsync(isTls ? _bench.Https : _bench.Http, begin, "^(HTTP/1.1 40[08] |$)");
    }

    [Fact]
    [SlowTest]
    public async Task An_idle_connection_is_closed()
    {
        _bench.Limits = _bench.Limits with { IdleTimeout = _short };
        await _bench.StartAsync(TableOf());

        await ExpectEndsAsync(_bench.Http, $"{Get}\r\n", "^(HTTP/1.1 503 |$)");
    }

    [Theory]
    [SlowTest]
    [InlineData("Connection: close", "", "^HTTP/1.1 504 ")]
    [InlineData("Connection: close", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", "^HTTP/1.1 (200|504) ")]
    [InlineData("Connection: Upgrade\r\nUpgrade: websocket", "HTTP/1.1 101 Switching Protocols\r\n\r\n", "^HTTP/1.1 (101|504) ")]
    public async Task Silence_ends_a_request_a_response_and_a_tunnel(string headers, string response, string expected)
    {
        _bench.Limits = _bench.Limits with { SilenceTimeout = 2 * _short };
        await using var instance = new RawServer(async request =>
        {
            await request.Connection.WriteAsync(response);
            Assert.Null(await Record.ExceptionAsync(request.Connection.ReadHeadAsync));
            return false;
        });
        await _bench.StartAsync(TableOf($"127.0.0.1:{instance.Port}"));

        await ExpectEndsAsync(_bench.Http, $"{Get}{headers}\r\n\r\n", expected);
    }

    [Fact]
    [SlowTest]
    public async Task A_client_that_reads_too_slowly_is_cut_off()
    {
        _bench.Limits = new() { ClientTimeout = 2 * _short, LowestBytesPerSecond = 100_000_000 };
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(http => http.Response.Body.WriteAsync(new byte[32 << 20]).AsTask())));
        for (int round = 0; round < Rounds; round++)
        {
            await using var slow = await ConnectAsync(_bench.Http, $"{Get}\r\n");
            await slow.ReadExactlyAsync(new byte[1], Cancel);

            await WaitForReleaseAsync();
        }
    }

    [Theory]
    [InlineData(9, "10.0.0.0/8", false)]
    [InlineData(9, "127.0.0.0/8", true)]
    [InlineData(1, "127.0.0.0/8", false)]
    public async Task A_client_gets_only_its_share_of_the_connections(int all, string trusted, bool isServed)
    {
        _bench.Limits = _bench.Limits with { Connections = all, ConnectionsOfClient = 1 };
        await _bench.StartAsync(TableOf() with { TrustedProxies = [trusted] });
        for (int round = 0; round < Rounds; round++)
        {
            await using (var first = await ConnectAsync(_bench.Http, $"{Get}\r\n"))
            {
                await first.ReadExactlyAsync(new byte[1], Cancel);
                Assert.Equal(isServed, await _bench.GetAsync("/") != "");
            }

            await WaitForReleaseAsync();
        }
    }

    [Fact]
    public void The_addresses_of_one_IPv6_network_have_one_share()
    {
        var counts = new ClientCounts(new() { ConnectionsOfClient = 1 });
        Assert.True(counts.TryEnter(IPAddress.Parse("2001:db8:0:1::1"), isTrusted: false));
        for (int round = 0; round < Rounds; round++)
        {
            var address = IPAddress.Parse($"2001:db8::{round}");
            Assert.True(counts.TryEnter(address, isTrusted: false));
            Assert.False(counts.TryEnter(IPAddress.Parse("2001:db8::ff"), isTrusted: false));
            counts.Leave(address);
        }
    }

    [Fact]
    public void A_client_gets_back_exactly_the_connections_that_it_has_closed()
    {
        var counts = new ClientCounts(new() { ConnectionsOfClient = 3 });
        Assert.Equal(3, EnterAll());

        foreach (int closed in (int[])[1, 2, 3, 1])
        {
            for (int left = 0; left < closed; left++)
            {
                counts.Leave(IPAddress.Loopback);
            }

            Assert.Equal(closed, EnterAll());
        }

        int EnterAll() => Enumerable.Range(0, 4).Count(_ => counts.TryEnter(IPAddress.Loopback, isTrusted: false));
    }

    private static string HeadersOf(int count, int length) => string.Concat(Enumerable.Repeat($"A: {new string('a', length)}\r\n", count));

    private async Task<RawServer> StartAsync(Func<RawMessage, string> responseTo)
    {
        var instance = new RawServer(async request =>
        {
            await request.Connection.WriteAsync(responseTo(request.Head));
            return true;
        });
        await _bench.StartAsync(TableOf($"127.0.0.1:{instance.Port}"));
        return instance;
    }

    /// <summary>The ingress must end each connection and free its place, although the client keeps its end open.</summary>
    private async Task ExpectEndsAsync(int port, string sent, string expected)
    {
        for (int round = 0; round < Rounds; round++)
        {
            await using var connection = await ConnectAsync(port, sent);
            Assert.Matches(expected, await ReadToEndAsync(connection));
            await WaitForReleaseAsync();
        }
    }

    private async Task WaitForReleaseAsync()
    {
        var watch = Stopwatch.StartNew();
        while (!(await _bench.AskAsync(new(WithMetrics: true)))!.Metrics!.Contains("ingress_connections 0\n", StringComparison.Ordinal))
        {
            Assert.True(watch.Elapsed < RawSockets.Timeout, "a connection still counts");
            await Task.Delay(20, Cancel);
        }
    }
}
