using System.Net;
using System.Net.Sockets;

namespace Coreutil.Core.Net;

/// <summary>Recognises the addresses that the internet may reach.</summary>
public static class PublicAddress
{
    private static readonly IPNetwork _globalV6 = IPNetwork.Parse("2000::/3");
    private static readonly IPNetwork[] _privateV4 =
    [
        IPNetwork.Parse("0.0.0.0/8"), IPNetwork.Parse("10.0.0.0/8"), IPNetwork.Parse("100.64.0.0/10"), IPNetwork.Parse("127.0.0.0/8"),
        IPNetwork.Parse("169.254.0.0/16"), IPNetwork.Parse("172.16.0.0/12"), IPNetwork.Parse("192.168.0.0/16"),
    ];

    public static bool Is(string text)
    {
        if (!IPAddress.TryParse(text, out var address))
        {
            return false;
        }

        bool isV6 = address.AddressFamily == AddressFamily.InterNetworkV6;
        return isV6 ? _globalV6.Contains(address) : !_privateV4.Any(network => network.Contains(address));
    }

    /// <summary>True if the network has at least one public address.</summary>
    public static bool IsIn(IPNetwork network) => network.BaseAddress.AddressFamily == AddressFamily.InterNetworkV6
        ? _globalV6.Contains(network.BaseAddress) || network.Contains(_globalV6.BaseAddress)
        : !_privateV4.Any(whole => whole.Contains(network.BaseAddress) && whole.PrefixLength <= network.PrefixLength);
}
