using Coreutil.Cluster.Join;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Cluster.Entry;

/// <summary>
/// The settings that make etcd and fleetd parts of a cluster. A node gives them to its daemons, and <c>coreutil setup</c> writes them as
/// variables.
/// </summary>
/// <param name="isOpen">False for a node that has always been alone, and so has no ports for other machines.</param>
internal sealed class DaemonSettings(ClusterMember member, ClusterDirectory cluster, bool isOpen = true)
{
    public EtcdConfig Over(EtcdConfig config) => config with
    {
        ListenPeerUrls = isOpen ? [member.PeerListener] : [],
        InitialAdvertisePeerUrls = isOpen ? [new(member.PeerUrl)] : config.InitialAdvertisePeerUrls,
        PeerTls = cluster.Tls,
        HasRootForPeers = true,
        JoinsExistingCluster = cluster.JoinedCluster is { Length: > 0 },
        InitialCluster = cluster.JoinedCluster ?? "",
    };

    /// <summary>Returns the options of fleetd, by their names in fleet.conf.</summary>
    public OrderedDictionary<string, string> OfFleet()
    {
        var tls = cluster.Tls;
        var options = new OrderedDictionary<string, string>(StringComparer.Ordinal)
        {
            ["public_ip"] = $"{member.Address}",
            ["tls_key_file"] = tls.KeyFile,
            ["roster_file"] = cluster.RosterPath,
        };
        if (cluster.IsWorker)
        {
            options["disable_engine"] = "true";
        }

        if (isOpen)
        {
            options["advertise_api"] = member.ApiUrl.OriginalString;
            options["tls_cert_file"] = tls.CertificateFile;
            options["tls_client_ca_file"] = tls.TrustedCaFile;
        }

        // The proxy of a worker changes to another member by itself.
        if (isOpen && cluster is { IsWorker: false, Etcd: null })
        {
            options["etcd_peers"] = "true";
            options["etcd_certfile"] = tls.CertificateFile;
            options["etcd_keyfile"] = tls.KeyFile;
            options["etcd_cafile"] = tls.TrustedCaFile;
        }

        return options;
    }

    /// <summary>Returns fleetd's <c>listen</c>. It is no text, because the path of a node's socket may have a comma.</summary>
    public Uri[] ListenersOfFleet(Uri socket) => isOpen ? [socket, member.ApiListener] : [socket];
}
