using System.Net;
using System.Net.Sockets;
using Coreutil.Proxy;
using Coreutil.Proxy.Control;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress.md
public sealed class ProxyServerTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task A_failed_takeover_changes_nothing_and_the_next_one_loses_no_request()
    {
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(http => http.Response.WriteAsync("ok"))));
        using var client = _bench.NewClient(1);
        var requests = Task.Run(RequestAsync, Cancel);
        using (var other = new TcpListener(IPAddress.Loopback, _bench.Http = FreePorts.Next()))
        {
            other.Start();
            await Assert.ThrowsAsync<IOException>(() => _bench.StartAsync(table: null));
        }

        _bench.Http = FreePorts.Next();
        await _bench.StartAsync(table: null);

        await requests;
        Assert.EndsWith("ok", await _bench.GetAsync("/"), StringComparison.Ordinal);

        async Task RequestAsync()
        {
            for (; !_bench.Proxies[0].IsCompleted; await Task.Delay(20, Cancel))
            {
                using var answer = await client.PostAsync(client.BaseAddress, new StringContent("x"), Cancel);
                answer.EnsureSuccessStatusCode();
            }
        }
    }

    [Fact]
    [SlowTest]
    public async Task A_connection_waits_for_an_instance_and_passes_a_half_close_after_a_takeover()
    {
        int port = FreePorts.Next();
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        await _bench.StartAsync(new([], [new(port, [])]));
        await using var client = await ConnectAsync(port, "question");

        await _bench.AskAsync(new(new([], [new(port, [$"{server.LocalEndpoint}"])])));
        await using var served = new NetworkStream(await server.AcceptSocketAsync(Cancel), ownsSocket: true);
        await _bench.StartAsync(table: null);
        client.Socket.Shutdown(SocketShutdown.Send);

        Assert.Equal("question", await ReadToEndAsync(served));
        await served.WriteAsync("answer"u8.ToArray(), Cancel);
        served.Socket.Shutdown(SocketShutdown.Send);
        Assert.Equal("answer", await ReadToEndAsync(client));
    }

    [Fact]
    public async Task A_port_that_is_in_use_is_reported_until_it_is_free()
    {
        int port = FreePorts.Next();
        using var other = new TcpListener(IPAddress.Loopback, port);
        other.Start();
        await _bench.StartAsync(new([], [new(port, [])]));

        Assert.Contains("in use", (await _bench.AskAsync(new()))!.PortErrors[$"localhost:{port}"], StringComparison.Ordinal);
        other.Stop();
        for (int attempt = 0; (await _bench.AskAsync(new()))!.PortErrors.Count > 0; await Task.Delay(20, Cancel))
        {
            Assert.True(++attempt < 1000, "the port stays closed");
        }
    }

    [Fact]
    public async Task A_fleetd_that_ends_inside_a_table_leaves_the_last_one()
    {
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(http => http.Response.WriteAsync("ok"))));
        using var fleetd = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await fleetd.ConnectAsync(new UnixDomainSocketEndPoint(_bench.ControlPath), Cancel);

        await fleetd.SendAsync("""{"table":{"routes":["""u8.ToArray(), Cancel);
        fleetd.Shutdown(SocketShutdown.Send);

        Assert.NotNull(await _bench.AskAsync(new()));
        Assert.EndsWith("ok", await _bench.GetAsync("/"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_control_file_of_a_killed_proxy_does_not_hinder_the_next_one()
    {
        await File.WriteAllTextAsync(_bench.ControlPath, "", Cancel);

        await _bench.StartAsync(table: null);

        Assert.NotNull(await _bench.AskAsync(new()));
    }

    [Fact]
    public async Task A_proxy_that_cannot_give_up_its_privileges_serves_nothing()
    {
        var options = new ProxyOptions("a", _bench.ControlPath) { OnOpened = () => throw new IOException("no such user") };

        var error = await Assert.ThrowsAsync<IOException>(() => ProxyServer.RunAsync(options, _ => { }, new SteppedTime(), Cancel).Soon());

        Assert.Equal("no such user", error.Message);
    }

    [Fact]
    public async Task A_proxy_without_an_ingress_serves_its_ports()
    {
        var (time, port) = (new SteppedTime(), FreePorts.Next());
        using var stop = new CancellationTokenSource();
        var proxy = ProxyServer.RunAsync(new("connect", _bench.ControlPath), _bench.Log.Enqueue, time, stop.Token);
        var request = new ProxyRequest(new([], [new(port, [await _bench.ServeAsync(http => http.Response.WriteAsync("ok"))])]));
        while (await _bench.AskAsync(request) is null)
        {
            await await Task.WhenAny(proxy, Task.Delay(20, Cancel));
        }

        await using (var client = await ConnectAsync(port, "GET / HTTP/1.0\r\n\r\n"))
        {
            Assert.EndsWith("ok", await ReadToEndAsync(client), StringComparison.Ordinal);
        }

        await stop.CancelAsync();
        await time.PassUntilAsync(proxy, TimeSpan.FromSeconds(1));
    }
}
