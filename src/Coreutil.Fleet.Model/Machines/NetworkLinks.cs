using System.Globalization;
using System.Net.NetworkInformation;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;

namespace Coreutil.Fleet.Machines;

public enum LinkState
{
    Up,

    /// <summary>The interface is switched on, but its cable or its peer is gone.</summary>
    NoCarrier,

    Disabled,
}

public sealed record NetworkLink(string Name, LinkState State, bool HasAddress);

/// <summary>
/// Finds the interfaces that have lost their link. Heartbeats use only one network, so nothing else reveals a pulled cable of another one
/// before its next use.
/// </summary>
public sealed class NetworkLinks
{
    /// <summary>IFF_UP of netdevice(7).</summary>
    private const int EnabledFlag = 1;

    private readonly HashSet<string> _inUse = new(StringComparer.Ordinal);

    /// <summary>A bridge is left out, because that of a container engine goes down with its last container.</summary>
    public static NetworkLink[] List() =>
    [
        .. from network in NetworkInterfaces.List()
           where network.NetworkInterfaceType != NetworkInterfaceType.Loopback && !LocalAddress.IsBridge(network)
           let hasAddress = network.GetIPProperties().UnicastAddresses.Any(own => !LocalAddress.IsLinkLocal(own.Address))
           select new NetworkLink(network.Name, StateOf(network), hasAddress),
    ];

    /// <summary>An interface counts once it has been up with an address, so a spare port is no fault.</summary>
    public string[] FindDown(NetworkLink[] links)
    {
        // systemd-networkd and NetworkManager remove the addresses with the carrier, so only another removal means that the use has ended.
        _inUse.IntersectWith(links.Where(link => link.HasAddress || link.State == LinkState.NoCarrier).Select(link => link.Name));
        _inUse.UnionWith(links.Where(link => link is { State: LinkState.Up, HasAddress: true }).Select(link => link.Name));
        return [.. links.Where(link => link.State != LinkState.Up && _inUse.Contains(link.Name)).Select(link => link.Name)];
    }

    private static LinkState StateOf(NetworkInterface network)
    {
        if (network.OperationalStatus is OperationalStatus.Up or OperationalStatus.Unknown)
        {
            return LinkState.Up;
        }

        string text = SmallFile.TryReadText($"/sys/class/net/{network.Name}/flags")?.Replace("0x", "", StringComparison.Ordinal) ?? "";
        bool isKnown = int.TryParse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out int flags);
        return isKnown && (flags & EnabledFlag) != 0 ? LinkState.NoCarrier : LinkState.Disabled;
    }
}
