using System.Collections.Immutable;
using System.Net;
using Coreutil.Core.Net;

namespace Coreutil.Fleet.Machines;

/// <summary>
/// Replaces the addresses of this machine's etcd by its socket for root. While etcd is down, any user could listen on its ports and send orders to fleetd. The
/// directory of the socket exists as long as the service is installed, even if the service does not run.
/// </summary>
/// <param name="socket">The path of the socket. Null: there is none.</param>
public sealed class LocalEtcd(string? socket)
{
    private ImmutableHashSet<IPAddress> Addresses => field ??=
        [.. NetworkInterfaces.List().SelectMany(network => network.GetIPProperties().UnicastAddresses).Select(unicast => unicast.Address)];

    /// <summary>Returns the address to use instead of <paramref name="server"/>.</summary>
    public Uri Resolve(Uri server) => socket is not null && IsHere(server) && Directory.Exists(Path.GetDirectoryName(socket)) ? new($"unix://{socket}") : server;

    /// <summary>Returns the address to use for the first of the servers that is on this machine, or null if none is.</summary>
    public Uri? FindAmong(IEnumerable<Uri> servers) =>
        servers.Where(server => UnixUrl.Is(server) || IsHere(server)).Select(Resolve).FirstOrDefault();

    private bool IsHere(Uri server) =>
        server.Host == "localhost"
        || (IPAddress.TryParse(server.DnsSafeHost, out var address) && (IPAddress.IsLoopback(address) || Addresses.Contains(address)));
}
