using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Proxy.Control;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress.md, "Stops"
public sealed class IngressDrainTests : IAsyncDisposable
{
    private const string Events = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n";
    private static readonly TimeSpan _never = TimeSpan.FromHours(1);
    private readonly ProxyBench _bench = new();
    private readonly TcpListener _instance = new(IPAddress.Loopback, 0);

    public IngressDrainTests() => _instance.Start();

    private string Endpoint => $"{_instance.LocalEndpoint}";

    public ValueTask DisposeAsync()
    {
        _instance.Dispose();
        return _bench.DisposeAsync();
    }

    [Theory]
    [InlineData("GET", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\na", "b")]
    [InlineData("POST", Events, "1\r\nb\r\n0\r\n\r\n")]
    public async Task An_instance_is_drained_at_the_end_of_its_last_response(string method, string beginning, string rest)
    {
        await _bench.StartAsync(TableOf(Endpoint));
        using var client = _bench.NewClient(2);
        var response = SendAsync(client, new(method));
        await using var served = await AcceptAsync(beginning);
        await response;

        // A failed check has withdrawn the instance before its stop.
        await _bench.AskAsync(new(TableOf()));
        Assert.Empty(await StopAsync(TimeSpan.Zero));
        await served.WriteAsync(Encoding.ASCII.GetBytes(rest), Cancel);

        Assert.Equal("ab", await (await response).Content.ReadAsStringAsync(Cancel));
        for (int attempt = 0; await StopAsync(TimeSpan.Zero) is []; await Task.Delay(20, Cancel))
        {
            Assert.True(++attempt < 1000, "the request still counts");
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task An_event_stream_holds_no_stop_back_and_ends_in_order_at_each_stop(int version)
    {
        await _bench.StartAsync(TableOf());
        using var client = _bench.NewClient(version);
        for (int stop = 0; stop < 2; stop++)
        {
            await _bench.AskAsync(new(TableOf(Endpoint)));
            var response = SendAsync(client, HttpMethod.Get);
            await using var served = await AcceptAsync(Events);
            await using var events = await (await response).Content.ReadAsStreamAsync(Cancel);
            Assert.Equal([Endpoint], await StopAsync(_never));
            await _bench.AskAsync(new(TableOf(Endpoint)));
            await served.WriteAsync("1\r\nb\r\n"u8.ToArray(), Cancel);
            await events.ReadExactlyAsync(new byte[2], Cancel);

            await StopAsync(TimeSpan.Zero);

            Assert.Equal("", await ReadToEndAsync(served));
            Assert.Equal(0, await events.ReadAsync(new byte[1], Cancel));
        }
    }

    [Fact]
    public async Task A_WebSocket_holds_no_stop_back_and_is_closed()
    {
        const string Upgrade = "Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
        await _bench.StartAsync(TableOf(Endpoint));
        await using var client = await ConnectAsync(_bench.Http, $"GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n{Upgrade}");
        await using var served = await AcceptAsync($"HTTP/1.1 101 OK\r\n{Upgrade}");
        await client.ReadExactlyAsync(new byte[1], Cancel);

        Assert.Equal([Endpoint], await StopAsync(TimeSpan.FromMilliseconds(100)));

        Assert.Equal("", await ReadToEndAsync(served));
    }

    [Fact]
    public async Task A_request_to_a_frozen_instance_gets_504_until_the_instance_is_back()
    {
        await _bench.StartAsync(TableOf(Endpoint));
        var first = _bench.GetAsync("/");
        await using var silent = await AcceptAsync("");

        await _bench.AskAsync(new(TableOf() with { Frozen = [Endpoint] }));
        Assert.Contains(" 504 ", await first, StringComparison.Ordinal);

        await _bench.AskAsync(new(TableOf(Endpoint)));
        var second = _bench.GetAsync("/");
        await using var served = await AcceptAsync("HTTP/1.1 204 OK\r\n\r\n");
        Assert.Contains(" 204 ", await second, StringComparison.Ordinal);
    }

    private static Task<HttpResponseMessage> SendAsync(HttpClient client, HttpMethod method) =>
        client.SendAsync(new(method, "/") { Version = client.DefaultRequestVersion }, HttpCompletionOption.ResponseHeadersRead, Cancel);

    private static async Task<bool> ReceivesRequestAsync(NetworkStream connection)
    {
        try
        {
            return await connection.ReadAsync(new byte[4096], Cancel) > 0;
        }
        catch (IOException)
        {
            // The proxy resets all connections to a frozen instance, also that of a probe.
            return false;
        }
    }

    /// <summary>Returns the drained instances.</summary>
    private async Task<string[]> StopAsync(TimeSpan streamTimeout) =>
        (await _bench.AskAsync(new ProxyRequest(TableOf() with { Stopping = new() { [Endpoint] = streamTimeout } })))!.Drained;

    /// <summary>Answers the next request. A connection without one is the proxy's probe of a withdrawn instance.</summary>
    private async Task<NetworkStream> AcceptAsync(string response)
    {
        while (true)
        {
            var connection = new NetworkStream(await _instance.AcceptSocketAsync(Cancel), ownsSocket: true);
            if (await ReceivesRequestAsync(connection))
            {
                await connection.WriteAsync(Encoding.ASCII.GetBytes(response), Cancel);
                return connection;
            }

            await connection.DisposeAsync();
        }
    }
}
