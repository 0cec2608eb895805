using System.Collections.Immutable;
using System.Net;
using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Hosts;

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

    /// <summary>The settings of confd that <see cref="For"/> writes only for an external etcd.</summary>
    public static string ConfdDropIn => $"/etc/systemd/system/{Confd}.d/{DropIn}";

    public static ClusterMember MemberAt(IPAddress address, string machineId) => new() { Name = machineId, Address = address, RootSocket = StoreSocket };

    /// <summary>Returns the units with the settings of the member. Each unit is enabled and restarted.</summary>
    /// <param name="member">This machine.</param>
    /// <param name="cluster">Its certificates and its first members.</param>
    /// <param name="program">The path of the program, if the machine does not have the packaged units. Null: use these units.</param>
    /// <param name="startsConfd">False: the unit of confd is only installed.</param>
    public static ImmutableArray<ConfigUnit> For(ClusterMember member, ClusterDirectory cluster, string? program, bool startsConfd)
    {
        var external = cluster.Etcd;
        var fleet = new ConfigUnit { Name = DaemonUnits.Fleet, DropIns = [(DropIn, FleetSettings(member, cluster))] };
        var confd = new ConfigUnit { Name = Confd };
        if (external is not null)
        {
            confd = confd with { DropIns = [(DropIn, ConfdSettings(cluster, external, program ?? PackagedProgram))] };
        }

        ConfigUnit[] units = external is null ? [Store(member, cluster), fleet, confd] : [fleet, confd];
        return
        [
            .. external is not null && HasOwnEtcd() ? [UnusedStore(cluster)] : (ConfigUnit[])[],
            .. units.Select(unit => unit with
            {
                Content = program is null ? "" : PackagedUnit(unit.Name).Replace(PackagedProgram, program, StringComparison.Ordinal),
                IsEnabled = startsConfd || unit.Name != Confd,
                Command = startsConfd || unit.Name != Confd ? "restart" : "",
            }),
        ];
    }

    /// <summary>Returns only the settings of etcd.</summary>
    public static ConfigUnit Store(ClusterMember member, ClusterDirectory cluster)
    {
        string settings = StoreSettings(cluster) + (cluster.IsWorker ? "" : PeerSettings(member, cluster));
        return new() { Name = DaemonUnits.Etcd, DropIns = [(DropIn, settings)] };
    }

    private static bool HasOwnEtcd() => Requirements.FindUnit(DaemonUnits.Etcd) is { } path && Requirements.IsOurs(path);

    /// <summary>fleet.service wants etcd.service, and a second store on this machine would only mislead its users.</summary>
    private static ConfigUnit UnusedStore(ClusterDirectory cluster) => new()
    {
        Name = DaemonUnits.Etcd,
        Command = "stop",
        DropIns = [(DropIn, $"# \"coreutil setup\" writes this file.\n[Unit]\nConditionPathExists=!{cluster.EtcdDirectory}\n")],
    };

    /// <summary>etcd runs as its own user, so systemd passes it the files of root.</summary>
    private static string StoreSettings(ClusterDirectory cluster) =>
        $"""
        # "coreutil setup" writes this file. Your own settings belong in {StoreVariables}.
        [Service]
        TimeoutStartSec=10min
        LoadCredential=member.pem:{cluster.Tls.CertificateFile}
        LoadCredential=trusted.pem:{cluster.Tls.TrustedCaFile}
        LoadCredential=roster.json:{cluster.RosterPath}
        Environment=ETCD_PEER_CERT_FILE={Credentials}/member.pem
        Environment=ETCD_PEER_KEY_FILE={Credentials}/member.pem
        Environment=ETCD_PEER_TRUSTED_CA_FILE={Credentials}/trusted.pem
        Environment=ETCD_ROSTER_FILE={Credentials}/roster.json

        """;

    private static string PeerSettings(ClusterMember member, ClusterDirectory cluster) =>
        $"""
        Environment=ETCD_LISTEN_PEER_URLS={member.PeerListener.OriginalString}
        Environment=ETCD_INITIAL_ADVERTISE_PEER_URLS={member.PeerUrl}
        Environment=ETCD_PEER_CLIENT_CERT_AUTH=true
        Environment=ETCD_ROOT_FOR_PEERS=true

        """
        + (cluster.JoinedCluster is { } joined
            ? $"Environment=ETCD_INITIAL_CLUSTER_STATE=existing\nEnvironment=ETCD_INITIAL_CLUSTER={joined}\n"
            : "");

    private static string FleetSettings(ClusterMember member, ClusterDirectory cluster) =>
        $"""
        # "coreutil setup" writes this file. Your own settings belong in {FleetVariables}.
        [Service]
        RestartPreventExitStatus={MachineRemovedException.ExitCode}
        Environment=FLEET_PUBLIC_IP={member.Address}
        Environment=FLEET_LISTEN=unix://{FleetSocket},{member.ApiListener.OriginalString}
        Environment=FLEET_ADVERTISE_API={member.ApiUrl.OriginalString}
        Environment=FLEET_TLS_CERT_FILE={cluster.Tls.CertificateFile}
        Environment=FLEET_TLS_KEY_FILE={cluster.Tls.KeyFile}
        Environment=FLEET_TLS_CLIENT_CA_FILE={cluster.Tls.TrustedCaFile}
        Environment=FLEET_ROSTER_FILE={cluster.RosterPath}

        """
        + (cluster.IsWorker ? "Environment=FLEET_DISABLE_ENGINE=true\n" : "")
        + FleetStoreSettings(cluster);

    private static string FleetStoreSettings(ClusterDirectory cluster)
    {
        if (cluster.Etcd is not null)
        {
            return $"Environment=FLEET_ETCD_ROOT_SOCKET=\nEnvironmentFile={ExternalVariables.PathIn(cluster)}\n";
        }

        // The proxy of a worker changes to another member by itself.
        return cluster.IsWorker ? "" :
            $"""
            Environment=FLEET_ETCD_PEERS=true
            Environment=FLEET_ETCD_CERTFILE={cluster.Tls.CertificateFile}
            Environment=FLEET_ETCD_KEYFILE={cluster.Tls.KeyFile}
            Environment=FLEET_ETCD_CAFILE={cluster.Tls.TrustedCaFile}

            """;
    }

    /// <summary>confd has no variables for these flags, so they are added to the packaged command.</summary>
    private static string ConfdSettings(ClusterDirectory cluster, ExternalEtcd etcd, string program)
    {
        string command = PackagedUnit(Confd).Split('\n').First(line => line.StartsWith("ExecStart=", StringComparison.Ordinal));
        string nodes = string.Concat(etcd.Urls.Split(',').Select(url => $" -node {url}"));
        return $"""
            # "coreutil setup" writes this file. Your own settings belong in /etc/confd/confd.toml.
            [Service]
            EnvironmentFile={ExternalVariables.PathIn(cluster)}
            ExecStart=
            {command.Replace(PackagedProgram, program, StringComparison.Ordinal)}{nodes}{(etcd.User is null ? "" : " -basic-auth")}

            """;
    }

    public static string PackagedUnit(string name)
    {
        using var unit = typeof(InstalledServices).Assembly.GetManifestResourceStream($"systemd/{name}") ?? throw new InvalidOperationException($"{name} is not in the program");
        using var reader = new StreamReader(unit);
        return reader.ReadToEnd();
    }
}
