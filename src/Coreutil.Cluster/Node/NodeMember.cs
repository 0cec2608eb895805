using Coreutil.Cluster.Access;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Node;

/// <summary>Makes a node a member of a cluster, and derives the settings of its etcd and its fleetd from that.</summary>
public sealed class NodeMember(NodeRequest request)
{
    public ClusterDirectory Files { get; } = new(request.DataDirectory);

    /// <summary>The ports for other members open with the first invitation or with the join.</summary>
    private bool IsAlone => Files.Address is null;

    /// <summary>Creates the data directory, joins the requested cluster, and issues the certificate of this member.</summary>
    /// <exception cref="JoinException">The node did not join.</exception>
    public async Task PrepareAsync(CancellationToken cancel)
    {
        Directory.CreateDirectory(request.DataDirectory, PrivateFiles.DirectoryMode);
        if (request.Join is { } target)
        {
            await JoinAsync(target, cancel);
        }

        if (Files.Roster is { Own.IsWorker: true, Own: var own } && own.ApiUrl != request.Member.ApiUrl.OriginalString)
        {
            throw new JoinException(
                $"the cluster knows this worker at {own.Address} with --port {own.Port}: remove it, and let it join again");
        }

        if (request.EnablesV3 && Files.IsWorker)
        {
            throw new JoinException("a worker has no member of etcd: give --enable-v3 to a member");
        }

        Files.Prepare(request.Member, ReadMachineId(), new FleetConfig().EtcdKeyPrefix);
        if (request.Group is { } group)
        {
            OpenForGroup(group);
        }
    }

    /// <summary>
    /// Returns the configuration of the store. Everyone who can write fleet's keys can run commands as root. Therefore these keys are
    /// written over a socket that only root can open. The port for members accepts only members.
    /// </summary>
    public EtcdConfig ReadEtcdConfig()
    {
        var config = new EtcdConfig
        {
            Name = request.Member.Name,
            DataDirectory = Path.Combine(request.DataDirectory, "etcd"),
            ListenClientUrls = [request.Member.RootSocket, .. request.ClientListeners],
            AdvertiseClientUrls = request.AdvertisedClientUrls,
            ListenPeerUrls = IsAlone ? [] : [request.Member.PeerListener],
            PeerTls = Files.Tls,
            HasRootForPeers = true,
            ProtectedKeys = [new FleetConfig().EtcdKeyPrefix],
            EnablesV3 = request.EnablesV3,
            FindV3Obstacle = V3Obstacles.Find,
        };
        return Files.JoinedCluster is { Length: > 0 } joined
            ? config with { JoinsExistingCluster = true, InitialCluster = joined, InitialAdvertisePeerUrls = [new(request.Member.PeerUrl)] }
            : config;
    }

    public FleetConfig ReadFleetConfig() => IsAlone ? LocalFleetConfig() : WithPortForMembers(LocalFleetConfig(), Files.Tls);

    /// <summary>Opens the ports for other members. The address is published last, because every later start then requires them.</summary>
    public async Task OpenForMembersAsync(EtcdServer store, FleetDaemon fleet, CancellationToken cancel)
    {
        if (!await fleet.ReloadAsync(WithPortForMembers(LocalFleetConfig(), Files.Tls), cancel))
        {
            throw new JoinException(
                $"cannot listen on port {request.Member.ApiPort} for other members: see the log of the node; --port chooses other ports");
        }

        await store.ListenForPeersAsync([request.Member.PeerListener], cancel);
        Files.Publish(request.Member.Address);
    }

    /// <summary>Joins unless this token has admitted the node. The command that joined can therefore also restart the node.</summary>
    private async Task JoinAsync(JoinTarget target, CancellationToken cancel)
    {
        var store = ReadEtcdConfig();
        bool hasCluster = EtcdServer.HasRunIn(store) || Files.IsWorker;
        if (hasCluster && Files.HasJoinedWith(target.Token))
        {
            return;
        }

        if (hasCluster && !request.IsForced)
        {
            throw new JoinException(
                $"{request.DataDirectory} has the data of another cluster or of an earlier member: "
                + "start the node without --join to go on with that one, or add --force, which moves that data aside");
        }

        if (request.IsForced)
        {
            await LeaveOldClusterAsync(store, cancel);
        }

        await JoinClient.JoinAsync(Files, request.Member, ReadMachineId(), target, cancel);
        if (Files.Etcd is not null)
        {
            throw new JoinException(
                "this cluster has an external etcd, which a node cannot use: remove this machine, and use 'coreutil setup'");
        }
    }

    /// <summary>The new cluster then stops the units that an earlier node has left running.</summary>
    private async Task LeaveOldClusterAsync(EtcdConfig store, CancellationToken cancel)
    {
        // This fails if a node still listens there.
        await UnixSocket.RemoveStaleAsync(request.Member.RootSocket.LocalPath, cancel);
        EarlierData.MoveAside(Path.Combine(store.DataDirectory, "member"));
        EarlierData.ForgetFleet(request.DataDirectory);
    }

    /// <summary>The group must pass through the directory to reach fleetd's socket.</summary>
    private void OpenForGroup(string group)
    {
        using var directory = HeldPath.Open(request.DataDirectory);
        directory.SetOwner(null, new UserDatabase().TryFindGroup(group));
        File.SetUnixFileMode(request.DataDirectory, File.GetUnixFileMode(request.DataDirectory) | UnixFileMode.GroupExecute);
    }

    private FleetConfig LocalFleetConfig() => new()
    {
        EtcdServers = [request.Member.RootSocket],
        PublicIp = request.Member.Address.ToString(),
        Metadata = FleetConfigReader.ParseMetadata(request.Metadata),
        Listen = [NodeRequest.FleetSocketIn(request.DataDirectory)],
        SocketGroup = request.Group,
        Ingress = request.Ingress,
        MetricsListen = request.Metrics,
        ConfdMetricsFile = request.ConfdMetricsFile,
        RosterFile = Files.RosterPath,
        DisableEngine = Files.IsWorker,
        UnitManager = UnitManagerKind.Embedded,
        StateDirectory = request.DataDirectory,
        SecretKeyFile = Files.SecretKeyFile,
        TlsKeyFile = Files.Tls.KeyFile,
        CredentialsDirectory = request.CredentialsDirectory,
        FetchDirectory = Environment.IsPrivilegedProcess ? request.FetchDirectory : Path.Combine(request.DataDirectory, "fetched"),
        MachineId = ReadMachineId(),
        LeaveRunning = request.LeavesRunning,
    };

    private FleetConfig WithPortForMembers(FleetConfig config, TlsSettings tls) => config with
    {
        Listen = [.. config.Listen, request.Member.ApiListener],
        AdvertiseApi = request.Member.ApiUrl,
        TlsCertFile = tls.CertificateFile,
        TlsClientCaFile = tls.TrustedCaFile,
        EtcdPeers = !Files.IsWorker,
        EtcdCertFile = tls.CertificateFile,
        EtcdKeyFile = tls.KeyFile,
        EtcdCaFile = tls.TrustedCaFile,
    };

    /// <summary>Returns the ID of this machine in the cluster, which is selected at the first start.</summary>
    internal string ReadMachineId()
    {
        string path = Path.Combine(request.DataDirectory, "machine-id");
        if (!File.Exists(path))
        {
            AtomicFile.WriteAllText(path, SelectMachineId() + "\n");
        }

        return File.ReadAllText(path).Trim();
    }

    /// <summary>A node with the default port has the host's ID. Others get a random one, because the host may run several nodes.</summary>
    private string SelectMachineId()
    {
        bool usesHostId = request.Member.Port == ClusterMember.DefaultPort && File.Exists(LocalMachine.MachineIdFile);
        string hostId = usesHostId ? File.ReadAllText(LocalMachine.MachineIdFile).Trim() : "";
        return hostId.Length > 0 ? hostId : $"{Guid.NewGuid():N}";
    }
}
