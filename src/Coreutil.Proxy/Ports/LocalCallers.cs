using System.Net;
using System.Net.NetworkInformation;
using Coreutil.Core.Net;

namespace Coreutil.Proxy.Ports;

/// <summary>
/// Admits only this machine and its containers. Linux accepts a packet for any of its addresses on any interface, so a neighbour with a
/// route reaches even an address on lo. The way back to a caller decides, because nobody else could have completed the handshake.
/// </summary>
internal sealed class LocalCallers(TimeProvider time)
{
    private static readonly TimeSpan _longestAge = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _refreshPause = TimeSpan.FromMilliseconds(100);
    private readonly Lock _lock = new();
    private Addresses? _known;
    private long _listedAt;

    /// <summary>Returns the address from which this machine would answer a caller.</summary>
    public Func<string, int, IPAddress?> FindWayBack { get; init; } = LocalAddress.Towards;

    public Func<Addresses> ListAddresses { get; init; } = () =>
    {
        var all = NetworkInterfaces.List();
        return new(AddressesOf(all), AddressesOf(all.Where(one => ContainerBridges.Is(one.Name))));
    };

    public async Task<bool> AdmitsAsync(IPEndPoint caller)
    {
        if (IPAddress.IsLoopback(caller.Address))
        {
            return true;
        }

        var wayBack = FindWayBack($"{caller.Address}", caller.Port);
        if (Read(_longestAge).Admit(caller.Address, wayBack))
        {
            return true;
        }

        // The bridge may be new. With the pause, many strangers share one listing.
        long arrived = time.GetTimestamp();
        await Task.Delay(_refreshPause, time);
        return Read(time.GetElapsedTime(arrived)).Admit(caller.Address, wayBack);
    }

    private static HashSet<IPAddress> AddressesOf(IEnumerable<NetworkInterface> interfaces) =>
        [.. interfaces.SelectMany(one => one.GetIPProperties().UnicastAddresses).Select(unicast => unicast.Address)];

    private Addresses Read(TimeSpan longestAge)
    {
        lock (_lock)
        {
            if (_known is null || time.GetElapsedTime(_listedAt) > longestAge)
            {
                (_listedAt, _known) = (time.GetTimestamp(), ListAddresses());
            }

            return _known;
        }
    }

    internal sealed record Addresses(HashSet<IPAddress> Own, HashSet<IPAddress> OfBridges)
    {
        public bool Admit(IPAddress caller, IPAddress? wayBack) =>
            Own.Contains(caller) || (wayBack is not null && OfBridges.Contains(wayBack));
    }
}
