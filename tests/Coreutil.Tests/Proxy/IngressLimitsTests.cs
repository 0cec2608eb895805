using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress.md
public sealed class IngressLimitsTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData(16_000, 190, 160, 503)]
    [InlineData(17_000, 1, 1, 414)]
    [InlineData(1, 201, 1, 431)]
    [InlineData(1, 1, 33_000, 431)]
    public async Task A_request_past_a_limit_is_refused(int path, int headers, int length, int status)
    {
        await _bench.StartAsync(TableOf());
        string lines = string.Concat(Enumerable.Repeat($"A: {new string('a', length)}\r\n", headers));

        Assert.StartsWith($"HTTP/1.1 {status}", await _bench.GetAsync(new string('/', path), headers: lines), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "")]
    [InlineData(false, "GET / HTTP/1.1\r\nHo")]
    [InlineData(false, "POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\n1")]
    public async Task A_slow_client_is_cut_off(bool isTls, string begin)
    {
        _bench.Limits = new() { ClientTimeout = TimeSpan.FromSeconds(1.1) };
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(http => http.Request.Body.CopyToAsync(Stream.Null))));

        await using var slow = await ConnectAsync(isTls ? _bench.Https : _bench.Http, begin);

        Assert.Matches("^(HTTP/1.1 40[08] |$)", await ReadToEndAsync(slow));
    }

    [Theory]
    [InlineData(9, "10.0.0.0/8", false)]
    [InlineData(9, "127.0.0.0/8", true)]
    [InlineData(1, "127.0.0.0/8", false)]
    public async Task A_client_gets_only_its_share_of_the_connections(int all, string trusted, bool isServed)
    {
        _bench.Limits = _bench.Limits with { Connections = all, ConnectionsOfClient = 1 };
        await _bench.StartAsync(TableOf() with { TrustedProxies = [trusted] });
        await using var first = await ConnectAsync(_bench.Http, "GET / HTTP/1.1\r\nHost: a\r\n\r\n");
        await first.ReadExactlyAsync(new byte[1], Cancel);

        Assert.Equal(isServed, await _bench.GetAsync("/") != "");
    }
}
