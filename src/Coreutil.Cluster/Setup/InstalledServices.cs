using System.Collections.Immutable;
using System.Net;
using Coreutil.CloudInit;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Setup;

/// <summary>The services of this machine: their places, and the settings that make them members of a cluster.</summary>
internal static class InstalledServices
{
    public const string Credentials = "/run/credentials/etcd.service";
    public const string SeenMembers = "members.json";
    public const string PackagedProgram = "/usr/bin/coreutil";
    public const string ClusterDirectory = "/var/lib/coreutil";
    public const string StoreDirectory = "/var/lib/etcd";
    public const string StoreVariables = "/etc/default/etcd";
    public const string FleetSocket = "/var/run/fleet.sock";
    public const string FleetVariables = "/etc/default/fleet";

    /// <summary>The file name sorts before those of coreos-cloudinit and most administrators, so that their settings are used.</summary>
    private const string DropIn = "10-setup.conf";

    public const string Confd = "confd.service";

    public static Uri StoreSocket { get; } = new("unix:///run/etcd-root/etcd.sock");

    public static ImmutableArray<string> Names { get; } = [DaemonUnits.Etcd, DaemonUnits.Fleet, Confd];

    public static ImmutableArray<string> PackagedUnits { get; } =
        [.. Names, DaemonUnits.FleetSocket, BackupTimer.Service, BackupTimer.Timer];

    /// <summary>The settings of confd that <see cref="For"/> writes only for an external etcd.</summary>
    public static string ConfdDropIn => $"/etc/systemd/system/{Confd}.d/{DropIn}";

    public static ClusterMember MemberAt(IPAddress address, string machineId) => new() { Name = machineId, Address = address, RootSocket = StoreSocket };

    /// <summary>Waits for the disk, because systemctl does not, and neither does the deletion of a file.</summary>
    public static void Sync() => Durable.SyncFileSystemsOf(["/etc", ClusterDirectory]);

    /// <summary>Returns the units with the settings of the member. Each unit is enabled and restarted.</summary>
    /// <param name="member">This machine.</param>
    /// <param name="cluster">Its certificates and its first members.</param>
    /// <param name="program">The path of the program, if the machine does not have the packaged units. Null: use these units.</param>
    /// <param name="startsConfd">False: the unit of confd is only installed.</param>
    /// <param name="root">See <see cref="SystemdHost.Root"/>.</param>
    public static ImmutableArray<ConfigUnit> For(
        ClusterMember member, ClusterDirectory cluster, string? program, bool startsConfd, string root = "")
    {
        var external = cluster.Etcd;
        string ofFleet = FleetSettings(member, cluster) + TunnelOrder(member, root);
        var fleet = new ConfigUnit { Name = DaemonUnits.Fleet, DropIns = [(DropIn, ofFleet)] };
        var confd = new ConfigUnit { Name = Confd };
        if (external is not null)
        {
            confd = confd with { DropIns = [(DropIn, ConfdSettings(cluster, external, program ?? PackagedProgram))] };
        }

        ConfigUnit[] units = external is null ? [Store(member, cluster, root), fleet, confd] : [fleet, confd];
        return
        [
            .. external is not null && HasOwnEtcd(root) ? [UnusedStore(cluster)] : (ConfigUnit[])[],
            .. units.Select(unit => unit with
            {
                Content = program is null ? "" : PackagedUnit(unit.Name).Replace(PackagedProgram, program, StringComparison.Ordinal),
                IsEnabled = startsConfd || unit.Name != Confd,
                Command = startsConfd || unit.Name != Confd ? "restart" : "",
            }),
        ];
    }

    /// <summary>Returns only the settings of etcd.</summary>
    public static ConfigUnit Store(ClusterMember member, ClusterDirectory cluster, string root = "")
    {
        string settings = StoreSettings(cluster) + (cluster.IsWorker ? "" : PeerSettings(member, cluster));
        return new() { Name = DaemonUnits.Etcd, DropIns = [(DropIn, settings + TunnelOrder(member, root))] };
    }

    /// <summary>wg-quick starts after network-online.target, so a daemon would not find its address at a boot.</summary>
    private static string TunnelOrder(ClusterMember member, string root)
    {
        var tunnels = NetworkInterfaces.List().Where(one => File.Exists($"{root}/etc/wireguard/{one.Name}.conf"));
        var own = tunnels.FirstOrDefault(one => one.GetIPProperties().UnicastAddresses.Any(ip => ip.Address.Equals(member.Address)));
        return own is null ? "" : $"[Unit]\nAfter=wg-quick@{own.Name}.service\n";
    }

    private static bool HasOwnEtcd(string root) => Requirements.FindUnit(DaemonUnits.Etcd, root) is { } path && Requirements.IsOurs(path);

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
        # fleetd writes this file later, and the default lets etcd start without it.
        LoadCredential={SeenMembers}:{cluster.SeenMembersPath}
        SetCredential={SeenMembers}:none
        Environment=ETCD_PEER_CERT_FILE={Credentials}/member.pem
        Environment=ETCD_PEER_KEY_FILE={Credentials}/member.pem
        Environment=ETCD_PEER_TRUSTED_CA_FILE={Credentials}/trusted.pem
        Environment=ETCD_ROSTER_FILE={Credentials}/roster.json

        """;

    private static string PeerSettings(ClusterMember member, ClusterDirectory cluster)
    {
        var config = new DaemonSettings(member, cluster).Over(new());
        string ofJoin = $"Environment=ETCD_INITIAL_CLUSTER_STATE=existing\nEnvironment=ETCD_INITIAL_CLUSTER={config.InitialCluster}\n";
        return $"""
            Environment=ETCD_LISTEN_PEER_URLS={List(config.ListenPeerUrls)}
            Environment=ETCD_INITIAL_ADVERTISE_PEER_URLS={List(config.InitialAdvertisePeerUrls)}
            Environment=ETCD_PEER_CLIENT_CERT_AUTH={Word(config.PeerTls.RequiresClientCertificate)}
            Environment=ETCD_ROOT_FOR_PEERS={Word(config.HasRootForPeers)}
            {(config.JoinsExistingCluster ? ofJoin : "")}
            """;

        static string Word(bool isOn) => isOn ? "true" : "false";
    }

    private static string FleetSettings(ClusterMember member, ClusterDirectory cluster)
    {
        var settings = new DaemonSettings(member, cluster);
        var variables = settings.OfFleet().Select(option => $"Environment={FleetConfigReader.VariableOf(option.Key)}={option.Value}");
        string external = $"Environment=FLEET_ETCD_ROOT_SOCKET=\nEnvironmentFile={ExternalVariables.PathIn(cluster)}\n";
        return $"""
            # "coreutil setup" writes this file. Your own settings belong in {FleetVariables}.
            [Service]
            RestartPreventExitStatus={MachineRemovedException.ExitCode}
            Environment=FLEET_LISTEN={List(settings.ListenersOfFleet(new($"unix://{FleetSocket}")))}
            {string.Join('\n', variables)}
            {(cluster.Etcd is null ? "" : external)}
            """;
    }

    private static string List(IEnumerable<Uri> urls) => string.Join(',', urls.Select(url => url.OriginalString));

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
