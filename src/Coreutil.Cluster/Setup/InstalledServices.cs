using System.Collections.Immutable;
using System.Net;
using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Core.Tls;

namespace Coreutil.Cluster.Setup;

/// <summary>The services of this machine: their places, and the settings that make them members of a cluster.</summary>
internal static class InstalledServices
{
    public const string PackagedProgram = "/usr/bin/coreutil";
    public const string ClusterDirectory = "/var/lib/coreutil";
    public const string StoreDirectory = "/var/lib/etcd";
    public const string StoreVariables = "/etc/default/etcd";
    public const string FleetSocket = "/var/run/fleet.sock";
    public const string FleetVariables = "/etc/default/fleet";

    /// <summary>The file name sorts before those of coreos-cloudinit and most administrators, so that their settings are used.</summary>
    private const string DropIn = "10-setup.conf";

    private const string Confd = "confd.service";
    private const string Credentials = "/run/credentials/etcd.service";

    public static Uri StoreSocket { get; } = new("unix:///run/etcd-root/etcd.sock");

    public static ImmutableArray<string> Names { get; } = [DaemonUnits.Etcd, DaemonUnits.Fleet, Confd];

    public static ClusterMember MemberAt(IPAddress address, string machineId) => new() { Name = machineId, Address = address, RootSocket = StoreSocket };

    /// <summary>Returns the units with the settings of the member. Each unit is enabled and restarted.</summary>
    /// <param name="member">This machine.</param>
    /// <param name="cluster">Its certificates and its first members.</param>
    /// <param name="program">The path of the program, if the machine does not have the packaged units. Null: use these units.</param>
    /// <param name="startsConfd">False: the unit of confd is only installed.</param>
    public static ImmutableArray<ConfigUnit> For(ClusterMember member, ClusterDirectory cluster, string? program, bool startsConfd)
    {
        ConfigUnit[] units = [Store(member, cluster), new() { Name = DaemonUnits.Fleet, DropIns = [(DropIn, FleetSettings(member, cluster.Tls))] }, new() { Name = Confd }];
        return [.. units.Select(unit => unit with
        {
            Content = program is null ? "" : PackagedUnit(unit.Name).Replace(PackagedProgram, program, StringComparison.Ordinal),
            IsEnabled = startsConfd || unit.Name != Confd,
            Command = startsConfd || unit.Name != Confd ? "restart" : "",
        })];
    }

    /// <summary>Returns only the settings of etcd.</summary>
    public static ConfigUnit Store(ClusterMember member, ClusterDirectory cluster) =>
        new() { Name = DaemonUnits.Etcd, DropIns = [(DropIn, StoreSettings(member, cluster.Tls, cluster.JoinedCluster))] };

    /// <summary>etcd runs as its own user, so systemd passes it the certificates of root.</summary>
    private static string StoreSettings(ClusterMember member, TlsSettings tls, string? joinedCluster) =>
        $"""
        # "coreutil setup" writes this file. Your own settings belong in {StoreVariables}.
        [Service]
        TimeoutStartSec=10min
        LoadCredential=member.pem:{tls.CertificateFile}
        LoadCredential=trusted.pem:{tls.TrustedCaFile}
        Environment=ETCD_LISTEN_PEER_URLS={member.PeerListener.OriginalString}
        Environment=ETCD_INITIAL_ADVERTISE_PEER_URLS={member.PeerUrl}
        Environment=ETCD_PEER_CERT_FILE={Credentials}/member.pem
        Environment=ETCD_PEER_KEY_FILE={Credentials}/member.pem
        Environment=ETCD_PEER_TRUSTED_CA_FILE={Credentials}/trusted.pem
        Environment=ETCD_PEER_CLIENT_CERT_AUTH=true
        Environment=ETCD_ROOT_FOR_PEERS=true

        """
        + (joinedCluster is null ? "" : $"Environment=ETCD_INITIAL_CLUSTER_STATE=existing\nEnvironment=ETCD_INITIAL_CLUSTER={joinedCluster}\n");

    private static string FleetSettings(ClusterMember member, TlsSettings tls) =>
        $"""
        # "coreutil setup" writes this file. Your own settings belong in {FleetVariables}.
        [Service]
        Environment=FLEET_PUBLIC_IP={member.Address}
        Environment=FLEET_LISTEN=unix://{FleetSocket},{member.ApiListener.OriginalString}
        Environment=FLEET_ADVERTISE_API={member.ApiUrl.OriginalString}
        Environment=FLEET_TLS_CERT_FILE={tls.CertificateFile}
        Environment=FLEET_TLS_KEY_FILE={tls.KeyFile}
        Environment=FLEET_TLS_CLIENT_CA_FILE={tls.TrustedCaFile}
        Environment=FLEET_ETCD_PEERS=true
        Environment=FLEET_ETCD_CERTFILE={tls.CertificateFile}
        Environment=FLEET_ETCD_KEYFILE={tls.KeyFile}
        Environment=FLEET_ETCD_CAFILE={tls.TrustedCaFile}

        """;

    public static string PackagedUnit(string name)
    {
        using var unit = typeof(InstalledServices).Assembly.GetManifestResourceStream($"systemd/{name}") ?? throw new InvalidOperationException($"{name} is not in the program");
        using var reader = new StreamReader(unit);
        return reader.ReadToEnd();
    }
}
