using System.Net;
using System.Net.Sockets;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Sockets;

namespace Coreutil.Proxy.Ports;

/// <summary>Serves <c>Connect=</c>: it passes each connection to a port of localhost on to an instance of a service.</summary>
/// <param name="stop">Ends the accepting. Open connections continue.</param>
internal sealed class LocalPorts(Listeners listeners, BackendSet backends, TimeProvider time, CancellationToken stop)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(200);
    private readonly Dictionary<int, (BackendPool Pool, List<Socket> Sockets)> _ports = [];
    private int _connections;

    /// <summary>Returns why ports cannot be opened.</summary>
    public Dictionary<int, string> Apply(ProxyPort[] wanted)
    {
        Array.ForEach([.. _ports.Keys.Except(wanted.Select(one => one.Port))], Close);
        var errors = new Dictionary<int, string>();
        foreach (var (port, endpoints) in wanted)
        {
            try
            {
                var pool = _ports.TryGetValue(port, out var open) ? open.Pool : Open(port);
                pool.Replace(backends.Select(endpoints));
            }
            catch (SocketException refused)
            {
                Close(port);
                errors[port] = refused.Message;
            }
        }

        return errors;
    }

    public async Task DrainAsync(CancellationToken timeout)
    {
        do
        {
            await Task.Delay(_poll, time, CancellationToken.None);
        }
        while (Volatile.Read(ref _connections) > 0 && !timeout.IsCancellationRequested);
    }

    private BackendPool Open(int port)
    {
        var (pool, sockets) = _ports[port] = (new BackendPool(time), []);
        sockets.Add(listeners.Open(new IPEndPoint(IPAddress.Loopback, port)));
        try
        {
            sockets.Add(listeners.Open(new IPEndPoint(IPAddress.IPv6Loopback, port)));
        }
        catch (SocketException missing) when (missing.SocketErrorCode != SocketError.AddressAlreadyInUse)
        {
            // The machine has no IPv6.
        }

        sockets.ForEach(socket => _ = AcceptAsync(socket, pool));
        return pool;
    }

    private void Close(int port)
    {
        _ports[port].Sockets.ForEach(listeners.Close);
        _ports.Remove(port);
    }

    private async Task AcceptAsync(Socket listener, BackendPool pool)
    {
        while (await Listeners.AcceptAsync(listener, time, stop) is { } client)
        {
            _ = RelayAsync(client, pool);
        }
    }

    private async Task RelayAsync(Socket client, BackendPool pool)
    {
        Interlocked.Increment(ref _connections);
        try
        {
            client.NoDelay = true;
            await using var server = await pool.UseAsync(backend => backend.ConnectAsync(), CancellationToken.None);
            await Relay.RunAsync(client, server.Socket);
        }
        catch (Exception failure) when (failure is UnreachableException or SocketException)
        {
            // The client learns it from the end of its connection.
        }
        finally
        {
            client.Dispose();
            Interlocked.Decrement(ref _connections);
        }
    }
}
