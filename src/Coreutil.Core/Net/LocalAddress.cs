using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Coreutil.Core.Net;

/// <summary>The addresses of this machine.</summary>
public static class LocalAddress
{
    /// <summary>No machine has this address, so packets to it use the default route.</summary>
    private const string DocumentationAddress = "192.0.2.1";
    private const string DocumentationAddressV6 = "2001:db8::1";

    public static IPAddress Unmap(this IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;

    /// <summary>Returns the IPv4 address of the default route, or else another one of this machine. Without a network, it is 127.0.0.1.</summary>
    public static IPAddress Main() => All().FirstOrDefault(address => address.AddressFamily == AddressFamily.InterNetwork) ?? IPAddress.Loopback;

    /// <summary>Like <see cref="Main"/>, but a machine without IPv4 gets its IPv6 address.</summary>
    public static IPAddress MainOfAnyFamily() => Choose(All(), Towards(DocumentationAddressV6, 9));

    internal static IPAddress Choose(ImmutableArray<IPAddress> all, IPAddress? ofRouteV6) =>
        all.FirstOrDefault(address => address.AddressFamily == AddressFamily.InterNetwork)
        ?? (ofRouteV6 is { IsIPv6LinkLocal: false } ? ofRouteV6 : all.FirstOrDefault(IPAddress.Loopback));

    /// <summary>True if an interface of this machine has the address, also a bridge or the loopback interface.</summary>
    public static bool Has(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Bind(new IPEndPoint(address, port: 0));
            return true;
        }
        catch (SocketException failure)
        {
            // A lack of descriptors or ports says nothing about the address.
            return failure.SocketErrorCode is not (SocketError.AddressNotAvailable or SocketError.AddressFamilyNotSupported);
        }
    }

    /// <summary>
    /// Returns all addresses, without those of bridges, because Docker gives the same bridge address to every machine. That of the default route is the first.
    /// </summary>
    public static ImmutableArray<IPAddress> All()
    {
        var all = NetworkInterfaces.List()
            .Where(network => network.OperationalStatus != OperationalStatus.Down && network.NetworkInterfaceType != NetworkInterfaceType.Loopback)
            .Where(network => !IsBridge(network))
            .SelectMany(network => network.GetIPProperties().UnicastAddresses)
            .Select(address => address.Address)
            .Where(address => !IsLinkLocal(address));
        return [.. new[] { Towards(DocumentationAddress, 9) }.OfType<IPAddress>().Concat(all).Distinct()];
    }

    public static bool IsBridge(NetworkInterface network) => Directory.Exists($"/sys/class/net/{network.Name}/bridge");

    public static bool IsLinkLocal(IPAddress address) =>
        address.IsIPv6LinkLocal || address.ToString().StartsWith("169.254.", StringComparison.Ordinal);

    /// <summary>Returns the address that this machine uses towards another one, or null if there is no route. Connecting a datagram socket asks the kernel for the route and sends nothing.</summary>
    public static IPAddress? Towards(string host, int port)
    {
        try
        {
            using var socket = new Socket(SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(host, port);
            return ((IPEndPoint)socket.LocalEndPoint!).Address.Unmap();
        }
        catch (SocketException)
        {
            return null;
        }
    }
}
