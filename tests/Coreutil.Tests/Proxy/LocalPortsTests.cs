using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Ports;
using Coreutil.Proxy.Sockets;
using Coreutil.Tests.Shared;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// The ports of Connect=, docs/reference/ingress.md.
public sealed class LocalPortsTests : IDisposable
{
    /// <summary>Half are kept. The ports take one or two, and each of three connections takes two.</summary>
    private const int Descriptors = 16;
    private const int MostConnections = 3;

    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(200);
    private readonly TcpListener _database = new(IPAddress.Loopback, 0);
    private readonly Listeners _listeners = new([]);
    private readonly SteppedTime _time = new();
    private readonly ConcurrentQueue<string> _log = [];
    private readonly BackendSet _backends;
    private readonly LocalPorts _ports;
    private readonly ProxyPort _port;

    public LocalPortsTests()
    {
        _database.Start();
        _backends = new(_ => { }, _time);
        _ports = new(_listeners, _backends, Descriptors, _log.Enqueue, _time, CancellationToken.None);
        _port = new(FreePorts.Next(), [$"{_database.LocalEndpoint}"]);
        Apply(_port);
    }

    public void Dispose()
    {
        _listeners.Dispose();
        _database.Dispose();
    }

    [Fact]
    public void A_port_listens_only_on_loopback_or_on_its_own_address()
    {
        Assert.All(_listeners.All, socket => Assert.True(IPAddress.IsLoopback(((IPEndPoint)socket.LocalEndPoint!).Address)));

        Apply(_port with { Address = "127.0.0.2" });

        Assert.Equal($"127.0.0.2:{_port.Port}", $"{Assert.Single(_listeners.All).LocalEndPoint}");
    }

    [Fact]
    public async Task A_removed_port_is_closed_and_its_connections_go_on()
    {
        await using var client = await ConnectAsync(_port.Port);
        using var served = await _database.AcceptSocketAsync(Cancel).Soon();
        var listener = _listeners.All.First();

        Apply();
        await served.SendAsync(new byte[1], Cancel);

        Assert.Throws<ObjectDisposedException>(() => listener.LocalEndPoint);
        Assert.Equal(1, await client.ReadAsync(new byte[1], Cancel).Soon());
    }

    [Fact]
    public async Task A_broken_connection_does_not_look_like_the_end_of_an_answer()
    {
        await using var client = await ConnectAsync(_port.Port, "?");
        using var served = await _database.AcceptSocketAsync(Cancel).Soon();
        await served.ReceiveAsync(new byte[1], Cancel);

        served.Close(timeout: 0);

        await Assert.ThrowsAsync<IOException>(() => client.ReadAsync(new byte[1], Cancel).Soon());
    }

    [Fact]
    public async Task A_client_is_let_go_if_no_instance_comes()
    {
        Apply(_port with { Endpoints = [] });
        await using var client = await ConnectAsync(_port.Port);

        await _time.PassUntilAsync(ReadToEndAsync(client), TimeSpan.FromSeconds(5));

        Assert.True(_time.Now >= BackendPool.Timeout);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replaced_proxy_stays_until_its_last_connection_or_its_timeout(bool timesOut)
    {
        using var timeout = new CancellationTokenSource();
        await using var client = await ConnectAsync(_port.Port, "?");
        using var served = await _database.AcceptSocketAsync(Cancel).Soon();
        await served.ReceiveAsync(new byte[1], Cancel);

        var draining = _ports.DrainAsync(timeout.Token);
        await _time.PassAsync(_poll);
        await _time.UntilAwaitedAsync(_poll);
        Assert.False(draining.IsCompleted);

        if (timesOut)
        {
            await timeout.CancelAsync();
        }
        else
        {
            served.Close(timeout: 0);
        }

        await _time.PassUntilAsync(draining, _poll);
    }

    [Fact]
    public async Task A_client_waits_longer_for_the_successor_of_a_stopping_instance()
    {
        var pause = TimeSpan.FromMilliseconds(100);
        _time.Advance(pause);
        Apply(_port with { Endpoints = [], IsDraining = true });
        await using var client = await ConnectAsync(_port.Port, "?");
        await _time.UntilAwaitedAsync(pause);
        _time.Advance(2 * BackendPool.Timeout);
        await _time.PassRestAsync(pause);
        await _time.UntilAwaitedAsync(pause);

        Apply(_port);
        _time.Advance(pause);

        using var served = await _database.AcceptSocketAsync(Cancel).Soon();
        Assert.Equal(1, await served.ReceiveAsync(new byte[1], Cancel).Soon());
    }

    [Fact]
    public async Task Clients_that_would_take_the_last_open_files_are_refused_until_others_leave()
    {
        await FillAndEmptyAsync();
        Assert.StartsWith("Connect= refuses more than 3 connections", Assert.Single(_log), StringComparison.Ordinal);

        await FillAndEmptyAsync();
        Assert.Equal(2, _log.Count);
    }

    private async Task FillAndEmptyAsync()
    {
        List<IDisposable> ends = [];
        for (int open = 0; open < MostConnections; open++)
        {
            ends.Add(await ConnectAsync(_port.Port));
            ends.Add(await _database.AcceptSocketAsync(Cancel).Soon());
        }

        await AssertRefusedAsync();
        await AssertRefusedAsync();
        Assert.False(_database.Pending());

        ends.ForEach(end => end.Dispose());
        await _time.PassUntilAsync(_ports.DrainAsync(Cancel), _poll);
    }

    private async Task AssertRefusedAsync()
    {
        using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        var reset = await Assert.ThrowsAsync<SocketException>(async () =>
        {
            await client.ConnectAsync(IPAddress.Loopback, _port.Port, Cancel);
            await client.ReceiveAsync(new byte[1], Cancel).Soon();
        });
        Assert.Equal(SocketError.ConnectionReset, reset.SocketErrorCode);
    }

    private void Apply(params ProxyPort[] ports)
    {
        _backends.Replace(new([], ports));
        Assert.Empty(_ports.Apply(ports));
    }
}
