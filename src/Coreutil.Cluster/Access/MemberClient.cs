using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Access;

/// <summary>Reaches the client API of other members at their peer ports, with this member's key.</summary>
internal static class MemberClient
{
    private static readonly TimeSpan _endpointTimeout = TimeSpan.FromSeconds(5);

    /// <exception cref="TlsFilesException">The files cannot be used.</exception>
    public static EtcdHttpClient Open(Host[] members, TlsSettings own, bool isRosterClosed) => new(new()
    {
        Endpoints = [.. members.Select(member => new Uri(member.PeerUrl))],
        EndpointTimeout = _endpointTimeout,
        CaFile = own.TrustedCaFile,
        CertFile = own.CertificateFile,
        KeyFile = own.KeyFile,
        Servers = new(new Roster(members, isRosterClosed).RefuseMember),
    });
}
