using System.Net.NetworkInformation;
using Coreutil.Core.Net;

namespace Coreutil.Fleet.Machines;

/// <summary>A network interface that has an address.</summary>
public sealed record NetworkLink(string Name, bool IsUp);

/// <summary>
/// Finds the interfaces that have lost their link. Heartbeats use only one network, so nothing else reveals a pulled cable of another one
/// before its next use.
/// </summary>
public sealed class NetworkLinks
{
    private readonly HashSet<string> _seenUp = new(StringComparer.Ordinal);

    /// <summary>A bridge is left out, because that of a container engine goes down with its last container.</summary>
    public static NetworkLink[] List() =>
    [
        .. from network in NetworkInterfaces.List()
           where network.NetworkInterfaceType != NetworkInterfaceType.Loopback && !LocalAddress.IsBridge(network)
           where network.GetIPProperties().UnicastAddresses.Any(own => !LocalAddress.IsLinkLocal(own.Address))
           select new NetworkLink(network.Name, network.OperationalStatus is OperationalStatus.Up or OperationalStatus.Unknown),
    ];

    /// <summary>An interface counts once it has been seen up, so a spare port is no fault. It is forgotten with its address.</summary>
    public string[] FindDown(NetworkLink[] links)
    {
        _seenUp.IntersectWith(links.Select(link => link.Name));
        _seenUp.UnionWith(links.Where(link => link.IsUp).Select(link => link.Name));
        return [.. links.Where(link => !link.IsUp && _seenUp.Contains(link.Name)).Select(link => link.Name)];
    }
}
