using System.Net.Security;
using System.Text;
using Microsoft.AspNetCore.Http.Features;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// RFC 9112, 3.2
public sealed class IngressTargetTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();
    private string? _received;

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task Each_byte_of_a_query_is_passed_on_encoded_or_refused()
    {
        await StartAsync();

        for (char value = '\0'; value <= byte.MaxValue; value++)
        {
            string? expected = value switch
            {
                '\0' or '\r' or '\n' => null,
                > ' ' and <= '~' => $"/?a{value}z",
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

    private async Task StartAsync() => await _bench.StartAsync(TableOf(await _bench.ServeAsync(http =>
    {
        _received = http.Features.Get<IHttpRequestFeature>()!.RawTarget + http.Request.Headers.Cookie;
        return Task.CompletedTask;
    })));

    /// <summary>Sends a GET over HTTP/2, and returns the target and the cookies that the instance has received.</summary>
    private async Task<string?> SendAsync(byte[] target)
    {
        const byte Headers = 1, Reset = 3, Settings = 4, GoAway = 7, IsComplete = 5;
        _received = null;
        await using var tls = new SslStream(await ConnectAsync(_bench.Https), false, (_, shown, _, _) => shown is not null);
        await tls.AuthenticateAsClientAsync(new() { ApplicationProtocols = [SslApplicationProtocol.Http2] }, Cancel);
        byte[] preface = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, Settings, 0, 0, 0, 0, 0];
        byte[] fields = [0x82, 0x87, 1, 9, .. "127.0.0.1"u8, 4, (byte)target.Length, .. target];
        await tls.WriteAsync((byte[])[.. preface, 0, 0, (byte)fields.Length, Headers, IsComplete, 0, 0, 0, 1, .. fields], Cancel);

        byte[] frame = new byte[9];
        while (frame[3] is not (Headers or Reset or GoAway))
        {
            await tls.ReadExactlyAsync(frame, Cancel);
            await tls.ReadExactlyAsync(new byte[frame[2]], Cancel);
        }

        return _received;
    }
}
