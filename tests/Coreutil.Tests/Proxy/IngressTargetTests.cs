using System.Text;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Tests.Proxy;

// RFC 9112, 3.2
public sealed class IngressTargetTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();
    private string? _received;

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task Each_byte_of_a_query_is_passed_on_encoded_or_refused()
    {
        await StartAsync();

        for (char value = '\0'; value <= byte.MaxValue; value++)
        {
            string? expected = value switch
            {
                <= ' ' or '#' or '\x7F' => null,
                <= '~' => $"/?a{value}z",
                _ => $"/?a%{(int)value:X2}z",
            };
            Assert.Equal(expected, await SendAsync(Encoding.Latin1.GetBytes($"/?a{value}z")));
        }
    }

    [Theory]
    [InlineData("/?q=école", "/?q=%C3%A9cole")]
    [InlineData("/école b", "/%C3%A9cole%20b")]
    public async Task A_request_gets_nothing_of_the_previous_one(string target, string expected)
    {
        await StartAsync();
        string padding = new('+', 100);
        await _bench.GetAsync("/account", headers: "Cookie: session=first-visitor\r\n");

        Assert.Equal(expected + padding, await SendAsync(Encoding.UTF8.GetBytes(target + padding)));
    }

    [Theory]
    [InlineData("/café/x", "/caf%C3%A9/x")]
    [InlineData("/caf%C3%A9/é", "/caf%C3%A9/%C3%A9")]
    [InlineData("/caféé", null)]
    [InlineData("/café/../x", null)]
    [InlineData("/café/%2e%2e/x", null)]
    public async Task A_raw_path_takes_the_route_of_its_encoding(string target, string? expected)
    {
        await StartAsync(prefix: "/café");

        Assert.Equal(expected, await SendAsync(Encoding.UTF8.GetBytes(target)));
    }

    private async Task StartAsync(string prefix = "")
    {
        string instance = await _bench.ServeAsync(http =>
        {
            _received = http.Features.Get<IHttpRequestFeature>()!.RawTarget + http.Request.Headers.Cookie;
            return Task.CompletedTask;
        });
        await _bench.StartAsync(new([new("127.0.0.1", prefix, AllowsHttp: true, [instance])], []));
    }

    /// <summary>Sends a GET over HTTP/2, and returns the target and the cookies that the instance has received.</summary>
    private async Task<string?> SendAsync(byte[] target)
    {
        _received = null;
        using var client = await RawHttp2.ConnectAsync(_bench.Https);
        await client.ReadResponseAsync(await client.OpenAsync("GET", Encoding.Latin1.GetString(target)));
        return _received;
    }
}
