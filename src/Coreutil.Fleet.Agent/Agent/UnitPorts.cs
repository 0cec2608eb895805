using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Agent;

/// <summary>Chooses the ports of <c>Port=auto</c>. A port stands in the unit's loaded file, so it outlasts this fleetd.</summary>
public sealed class UnitPorts(LocalUnits units, string machineId)
{
    // The range lies below the ports that Linux gives to outgoing connections.
    private const int First = 20_000;
    private const int Count = 10_000;

    // The choices for units whose loads may not have ended.
    private readonly Queue<int> _recent = new();

    /// <summary>Returns null for a unit without <c>Port=</c>.</summary>
    /// <exception cref="IOException">No port is free.</exception>
    public int? Choose(string name, string text)
    {
        var unit = UnitText.ReadRequirements(name, UnitText.Read(text));
        int? wanted = unit.Service.EndpointPort;
        if (wanted != ServiceSettings.OwnPort && unit.Application.InnerPort is null)
        {
            return wanted;
        }

        // The search begins at a place of the unit's own, so an outdated endpoint hardly ever leads to another unit.
        int start = Convert.ToUInt16(UnitText.HashOf($"{machineId} {name}")[..4], 16);
        var loaded = units.Current.Values.Select(other => other.Service.EndpointPort).OfType<int>();
        lock (_recent)
        {
            var candidates = Enumerable.Range(start, Count).Select(offset => First + (offset % Count)).Except(loaded.Concat(_recent));
            int port = candidates.FirstOrDefault(IsFree);
            _recent.Enqueue(port > 0 ? port : throw new IOException($"no port from {First} to {First + Count - 1} is free for Port=auto"));
            if (_recent.Count > Count / 10)
            {
                _recent.Dequeue();
            }

            return port;
        }
    }

    /// <summary>Returns the address as an engine takes it, or null if the machine has it only through a router.</summary>
    public static string? FindPublishable(string host)
    {
        if (!IPAddress.TryParse(host, out var address) || !CanBind(new(address, port: 0)))
        {
            return null;
        }

        return address.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{address}]" : $"{address}";
    }

    private static bool IsFree(int port) => CanBind(new(Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any, port));

    private static bool CanBind(IPEndPoint endpoint)
    {
        try
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(endpoint);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}

/// <summary>The filter of <c>--private-ports</c>, as the agent sees it.</summary>
public interface IPortFilter
{
    /// <summary>Returns when the unit's port is closed, or need not be.</summary>
    /// <exception cref="IOException">The port is open, so the unit must not run.</exception>
    Task CloseAsync(string name, LocalUnit unit, CancellationToken cancel);

    /// <summary>Opens the ports of all other units. No load may be under way.</summary>
    void Keep(ImmutableSortedDictionary<string, LocalUnit> units);
}
