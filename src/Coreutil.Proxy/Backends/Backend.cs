using System.Collections.Concurrent;
using System.Net.Sockets;
using Coreutil.Core.Net;

namespace Coreutil.Proxy.Backends;

/// <summary>No connection was made, so nothing was sent and another instance may get the request.</summary>
internal sealed class UnreachableException(Exception? inner = null) : IOException("no instance accepts a connection", inner);

/// <summary>One instance of a service, with the connections to it.</summary>
internal sealed class Backend(string endpoint, Action<string> log, TimeProvider time)
{
    private const int Probes = 3;

    /// <summary>A broken way silences all connections, so a sample of them tells as much.</summary>
    private const int MostInspected = 200;

    private static readonly TimeSpan _inspectionInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _avoidance = TimeSpan.FromSeconds(5);
    private readonly Uri _address = new($"http://{endpoint}");
    private readonly ConcurrentDictionary<BackendConnection, bool> _connections = new();
    private long _failedAt;
    private long _inspectedAt = time.GetTimestamp();
    private int _waiting;
    private bool _isReported;

    public string Endpoint => endpoint;

    public string Origin { get; } = $"http://{endpoint}";

    public ulong AffinityKey => field == 0 ? field = Affinity.KeyOf(endpoint) : field;

    /// <summary>Lower is better. An instance that has stopped answering collects waiting requests, and so gets no more.</summary>
    public int Cost => HasFailedLately ? int.MaxValue : _waiting;

    public bool HasFailedLately => _failedAt != 0 && time.GetElapsedTime(_failedAt) < _avoidance;

    public BackendDrain Drain { get; } = new(time);

    public bool HasClients => Drain.HasRequests || !_connections.IsEmpty;

    /// <summary>The instance's machine has found that it reads no requests.</summary>
    public bool IsFrozen { get; private set; }

    public IdleClients IdleClients { get; } = new(time);

    public BackendClient CreateClient() => new(this, time);

    public void CountWaiting(int change) => Interlocked.Add(ref _waiting, change);

    /// <summary>
    /// Counts a connection whose packets are lost as a failure. Clients with a pool open no new connection for many minutes, so nothing
    /// else would reveal that the way to the instance has broken.
    /// </summary>
    public void InspectConnections()
    {
        if (time.GetElapsedTime(_inspectedAt) < _inspectionInterval)
        {
            return;
        }

        _inspectedAt = time.GetTimestamp();
        if (_connections.Take(MostInspected).Any(connection => TcpSilence.IsSilent(connection.Key.Socket)))
        {
            _failedAt = _inspectedAt;
        }
    }

    public void SetFrozen(bool isFrozen)
    {
        IsFrozen = isFrozen;
        if (isFrozen)
        {
            ResetConnections();
        }
    }

    /// <exception cref="UnreachableException">The instance refuses, or is silent.</exception>
    public async Task<BackendConnection> ConnectAsync()
    {
        try
        {
            var connection = await OpenAsync();
            _isReported = false;
            return connection;
        }
        catch (UnreachableException)
        {
            // Only the instance's own machine checks its health, so nothing else reveals a firewall on the way.
            if (!Interlocked.Exchange(ref _isReported, true))
            {
                log($"the instance at {endpoint} accepts no connection: check that it runs, and that its port is open to this machine");
            }

            throw;
        }
    }

    /// <summary>A withdrawn instance may finish its work. But if its machine is dead, its clients would wait for many minutes.</summary>
    public async Task CloseIfDeadAsync()
    {
        for (int probe = 0; probe < Probes; probe++)
        {
            if (_connections.IsEmpty || await HostAnswersAsync())
            {
                return;
            }
        }

        ResetConnections();
    }

    private void ResetConnections()
    {
        foreach (var connection in _connections.Keys)
        {
            connection.Socket.Close(timeout: 0);
        }
    }

    private async Task<BackendConnection> OpenAsync()
    {
        using var limit = new CancellationTokenSource(_connectTimeout, time);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(_address.DnsSafeHost, _address.Port, limit.Token);
            KeepAlive.EnableForClient(socket);
            var connection = new BackendConnection(socket, closed => _connections.TryRemove(closed, out _));
            _connections[connection] = true;
            return connection;
        }
        catch (Exception failure) when (failure is SocketException or OperationCanceledException)
        {
            socket.Dispose();
            _failedAt = time.GetTimestamp();
            throw new UnreachableException(failure);
        }
    }

    private async Task<bool> HostAnswersAsync()
    {
        try
        {
            await (await OpenAsync()).DisposeAsync();
            return true;
        }
        catch (UnreachableException failure)
        {
            return failure.InnerException is SocketException { SocketErrorCode: SocketError.ConnectionRefused };
        }
    }
}
