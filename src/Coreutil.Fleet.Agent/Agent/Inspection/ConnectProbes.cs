using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Proxy.Control;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>
/// Tries each <c>Connect=</c> from inside the network of its container. Only there does a connection pass the machine's firewall, and a
/// program that hangs at it says nothing.
/// </summary>
public sealed class ConnectProbes(LocalUnits units, Workloads workloads, Action onChanged, TimeProvider time)
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    public BlockedConnection[] Blocked { get; private set; } = [];

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; await Task.Delay(_interval, time, cancel))
        {
            using var pass = Progress.BeginPass();
            var clients =
                units.Current.Where(unit => unit.Value is { IsLaunched: true, Application: { HasOwnNetwork: true, Connections: [_, ..] } });
            var results = await Task.WhenAll(clients.Select(unit => ProbeAsync(unit.Key, unit.Value, cancel)));
            BlockedConnection[] blocked = [.. results.OfType<BlockedConnection>()];
            if (!blocked.SequenceEqual(Blocked))
            {
                Blocked = blocked;
                onChanged();
            }
        }
    }

    private static string FindBridge(IPAddress container)
    {
        var gateway = LocalAddress.Towards($"{container}", ProxyPort.OfProbes);
        var bridges = NetworkInterfaces.List().Where(one => one.GetIPProperties().UnicastAddresses.Any(own => own.Address.Equals(gateway)));
        return bridges.FirstOrDefault()?.Name ?? "BRIDGE";
    }

    /// <summary>A container that keeps crashing for this reason keeps its last result, and a job loses it with its end.</summary>
    private async Task<BlockedConnection?> ProbeAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (await workloads.FindAsync(name, cancel) is not Workload.InContainer(var container))
        {
            var last = Array.Find(Blocked, known => known.Unit == name);
            return last is null || await workloads.HasEndedAsync(name, cancel) ? null : last;
        }

        foreach (var connection in unit.Application.Connections)
        {
            if (await FindBlockedSourceAsync(container.Pid, connection, cancel) is { } source && IsListening(connection))
            {
                string rule = new HostFirewall().Advise(FindBridge(source));
                return new(name, $"cannot reach Connect={connection} through the firewall of {Environment.MachineName}: {rule} there");
            }
        }

        return null;
    }

    /// <summary>A firewall that rejects looks like a proxy that is down.</summary>
    private static bool IsListening(Connection connection) => TcpTable.Read(Environment.ProcessId, connection.Port)
        .Any(socket => socket.State == TcpSocketState.Listen && $"{socket.Address}" == connection.Address);

    /// <summary>Returns the address of the container if its connection is dropped or rejected, and otherwise null.</summary>
    private async Task<IPAddress?> FindBlockedSourceAsync(int pid, Connection connection, CancellationToken cancel)
    {
        var target = IPEndPoint.Parse(connection.Listener);
        using var route = NetworkNamespace.TryOpenSocket(pid, SocketType.Dgram);
        using var socket = NetworkNamespace.TryOpenSocket(pid, SocketType.Stream);
        if (route is null || socket is null)
        {
            return null;
        }

        IPAddress? source = null;
        try
        {
            // A failure up to the connection, such as a network without a route, is none of the firewall.
            await route.ConnectAsync(target, cancel);
            socket.LingerState = new(enable: true, seconds: 0);
            socket.Bind(new IPEndPoint(IPAddress.Any, ProxyPort.OfProbes));
            source = ((IPEndPoint)route.LocalEndPoint!).Address;
            await socket.ConnectAsync(target, cancel).AsTask().WaitAsync(_timeout, time, cancel);
            return null;
        }
        catch (Exception failure) when (failure is SocketException or TimeoutException)
        {
            return failure is SocketException { SocketErrorCode: SocketError.AddressNotAvailable } ? null : source;
        }
    }
}
