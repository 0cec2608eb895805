using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Sockets;

namespace Coreutil.Proxy.Ports;

/// <summary>Serves <c>Connect=</c>: it passes each connection to a local port on to an instance of a service.</summary>
/// <param name="descriptors">The limit of open files. Clients never get them all, because a new table and a takeover need some too.</param>
/// <param name="stop">Ends the accepting. Open connections continue.</param>
internal sealed class LocalPorts(
    Listeners listeners, BackendSet backends, long descriptors, Action<string> log, TimeProvider time, CancellationToken stop)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(200);
    private readonly Dictionary<string, (BackendPool Pool, List<Socket> Sockets)> _ports = [];
    private readonly LocalCallers _callers = new(time);
    private int _connections;
    private int _listening;
    private bool _isRefusalTold;

    /// <summary>Returns why ports cannot be opened.</summary>
    public Dictionary<string, string> Apply(ProxyPort[] wanted)
    {
        Array.ForEach([.. _ports.Keys.Except(wanted.Select(one => one.Listener))], Close);
        var errors = new Dictionary<string, string>();
        foreach (var port in wanted)
        {
            try
            {
                var pool = _ports.TryGetValue(port.Listener, out var open) ? open.Pool : Open(port);
                pool.Replace(backends.Select(port.Endpoints), port.IsDraining);
            }
            catch (SocketException refused)
            {
                Close(port.Listener);
                errors[port.Listener] = refused.Message;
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

    private BackendPool Open(ProxyPort port)
    {
        var (pool, sockets) = _ports[port.Listener] = (new BackendPool(time), []);
        IPAddress[] addresses = port.Address is null ? [IPAddress.Loopback, IPAddress.IPv6Loopback] : [IPAddress.Parse(port.Address)];
        try
        {
            Array.ForEach(addresses, address => sockets.Add(listeners.Open(new IPEndPoint(address, port.Port))));
        }
        catch (SocketException missing) when (sockets.Count > 0 && missing.SocketErrorCode != SocketError.AddressAlreadyInUse)
        {
            // The machine has no IPv6.
        }

        Volatile.Write(ref _listening, listeners.All.Count());
        sockets.ForEach(socket => _ = AcceptAsync(socket, pool));
        return pool;
    }

    private void Close(string listener)
    {
        _ports[listener].Sockets.ForEach(listeners.Close);
        _ports[listener].Pool.Close();
        _ports.Remove(listener);
        Volatile.Write(ref _listening, listeners.All.Count());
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
        int open = Interlocked.Increment(ref _connections);
        try
        {
            var caller = (IPEndPoint)client.RemoteEndPoint!;
            if (caller.Port == ProxyPort.OfProbes)
            {
                // The prober resets the connection. An orderly end would block its fixed port for a minute.
                await client.ReceiveAsync(new byte[1]).WaitAsync(BackendPool.Timeout, time).EndAsync();
                return;
            }

            if (!HasRoom(open))
            {
                client.Close(timeout: 0);
                return;
            }

            if (!await _callers.AdmitsAsync(caller))
            {
                return;
            }

            client.NoDelay = true;
            await using var server = await pool.UseAsync(backend => backend.ConnectAsync(), client: null, CancellationToken.None);
            await Relay.RunAsync(client, server.Socket);
        }
        catch (Exception failure) when (failure is UnreachableException or SocketException or NetworkInformationException)
        {
            // The client learns it from the end of its connection.
        }
        finally
        {
            client.Dispose();
            Interlocked.Decrement(ref _connections);
        }
    }

    /// <summary>The log gets one line for a flood, and the next one only after half of the connections have ended.</summary>
    /// <param name="open">The connections with the new one.</param>
    private bool HasRoom(int open)
    {
        int most = ConnectionBudget.MostConnections(descriptors - Volatile.Read(ref _listening), descriptorsEach: 2);
        if (open <= most / 2)
        {
            Volatile.Write(ref _isRefusalTold, false);
        }

        if (open > most && !Interlocked.Exchange(ref _isRefusalTold, true))
        {
            log($"Connect= refuses more than {most} connections, because this proxy may open only {descriptors} files: "
                + "close idle connections, or raise the hard limit (DefaultLimitNOFILE= of systemd, or ulimit -Hn for a node)");
        }

        return open <= most;
    }
}
