using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Node;

/// <summary>Makes a node a member of a cluster, and derives the settings of its etcd and its fleetd from that.</summary>
public sealed class NodeMember(NodeRequest request)
{
    private static readonly TimeSpan _groupRetry = TimeSpan.FromSeconds(2);

    public ClusterDirectory Files { get; } = new(request.DataDirectory);

    /// <summary>The ports for other members open with the first invitation or with the join.</summary>
    private bool IsAlone => Files.Address is null;

    /// <summary>The beginning of each command that manages this node.</summary>
    internal string Command => NodeRequest.CommandFor(request.DataDirectory);

    internal string StoreDirectory => Path.Combine(request.DataDirectory, "etcd");

    private string LocalIdFile => Path.Combine(request.DataDirectory, "local-id");

    private string? LocalId => File.Exists(LocalIdFile) ? File.ReadAllText(LocalIdFile).Trim() : null;

    /// <summary>Creates the data directory, joins the requested cluster, and issues the certificate of this member.</summary>
    /// <param name="report">Receives a line for each note.</param>
    /// <exception cref="JoinException">The node may not start. Its cluster and its data are as they were.</exception>
    public async Task PrepareAsync(Action<string> report, TimeProvider time, CancellationToken cancel)
    {
        Files.Mend(report);

        // The other members may need this one for their quorum, so it starts in any case.
        if (IsAlone)
        {
            await PortSwitch.CheckThisMachineAsync(request.Ports, cancel);
        }

        Directory.CreateDirectory(request.DataDirectory, PrivateFiles.DirectoryMode);

        // The first node has no record of a join. Nothing here tells whether the units of a worker run, so it counts as having data.
        var facts = EntryFacts.Read(Files, new() { DataDirectory = StoreDirectory }, ReadMachineId(), request.Join, request.IsForced);
        bool hasData = facts.HasData || facts.NeedsNoData || CanRefill(facts);
        var decision = EntryRule.Decide(facts with { Belongs = facts.Belongs || !IsAlone, HasData = hasData });
        if (decision.Refusal is { } refusal)
        {
            throw new JoinException(refusal);
        }

        await (decision.Way == EntryWay.Join ? JoinAsync(request.Join!, report, time, cancel) : ContinueAsync(cancel));
        Files.Prepare(request.Member, ReadMachineId(), new FleetConfig().EtcdKeyPrefix);
        TryOpenForGroup();

        // fleetd removes the secrets, downloads and containers that it does not need, so a new node gets its own on the host.
        // A node of an earlier release keeps the old places, because its loaded units name them.
        if (LocalId is null && !NodeRequest.HasRunIn(request.DataDirectory))
        {
            AtomicFile.WriteAllText(LocalIdFile, $"node-{UnitText.HashOf(Path.GetFullPath(request.DataDirectory))[..12]}\n");
        }
    }

    /// <summary>Keeps a copy of the data directory from removing this node's secrets and containers, until it is disposed.</summary>
    /// <exception cref="JoinException">A running node has the same local ID.</exception>
    public IDisposable? HoldLocalId()
    {
        if (LocalId is null)
        {
            return null;
        }

        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(request.CredentialsDirectory)!);
            return LockFile.TryTake($"{request.CredentialsDirectory}.{LocalId}.lock") ?? throw new JoinException(
                $"a node with the name in {LocalIdFile} runs already: stop it, or write another name there if this directory is a copy");
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // Such a node cannot write or remove secrets there either.
            return null;
        }
    }

    /// <summary>Waits for a group that was missing at the start, of which fleetd warns. Ends only when it is cancelled.</summary>
    public async Task FollowGroupAsync(TimeProvider time, CancellationToken cancel)
    {
        while (!TryOpenForGroup())
        {
            await Task.Delay(_groupRetry, time, cancel);
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, time, cancel);
    }

    /// <exception cref="JoinException">No node has run in the directory.</exception>
    public static MachineChecks ChecksOf(string dataDirectory, TimeProvider time)
    {
        var place = NodeRequest.PlaceIn(dataDirectory);
        var member = ClusterMember.Of(place.Files.Roster!.Own, place.StoreSocket);
        var node = new NodeMember(new() { DataDirectory = dataDirectory, Member = member });
        return new(place, node.StoreDirectory, node.ReadFleetConfig(), time);
    }

    /// <summary>
    /// Returns the configuration of the store. Everyone who can write fleet's keys can run commands as root. Therefore these keys are
    /// written over a socket that only root can open. The port for members accepts only members.
    /// </summary>
    public EtcdConfig ReadEtcdConfig() => new DaemonSettings(request.Member, Files, isOpen: !IsAlone).Over(new()
    {
        Name = request.Member.Name,
        DataDirectory = StoreDirectory,
        ListenClientUrls = [request.Member.RootSocket, .. request.ClientListeners],
        AdvertiseClientUrls = request.AdvertisedClientUrls,
        ProtectedKeys = [new FleetConfig().EtcdKeyPrefix, .. Files.Protection.Keys],
        FleetSocket = NodeRequest.FleetSocketIn(request.DataDirectory).LocalPath,
        EnablesV3 = request.EnablesV3,
    });

    public FleetConfig ReadFleetConfig() => ReadFleetConfig(isOpen: !IsAlone);

    /// <summary>Opens the ports for other members. The address is published last, because every later start then requires them.</summary>
    public async Task OpenForMembersAsync(EtcdServer store, FleetDaemon fleet, CancellationToken cancel)
    {
        if (!await fleet.ReloadAsync(ReadFleetConfig(isOpen: true), cancel))
        {
            throw new JoinException(
                $"cannot listen on port {request.Member.ApiPort} for other members: see the log of the node; --port chooses other ports");
        }

        await store.ListenForPeersAsync([request.Member.PeerListener], cancel);
        Files.Publish(request.Member.Address);
    }

    /// <summary>True if the command is that of an ordinary restart, and other members may have this one's data.</summary>
    private bool CanRefill(EntryFacts facts) =>
        facts is { Stage: Stage.Settled, IsForced: false } && (facts.HasUsedToken || !facts.AsksToJoin)
        && Files.FindRoster() is not null && Files.OtherMembers.Length > 0;

    private async Task ContinueAsync(CancellationToken cancel)
    {
        await CheckRoleAsync(new(Files.IsWorker) { Grant = Files.Roster?.Own.Grant });
        if (Files.Roster is { } known && known.Own.ApiUrl != request.Member.ApiUrl.OriginalString)
        {
            await RefuseIfRunningAsync(cancel);
            await AddressMove.AskAsync(Files, request.Member, daemonsRun: false, tellsItself: !Files.IsWorker, cancel);
        }
    }

    private async Task JoinAsync(JoinTarget target, Action<string> report, TimeProvider time, CancellationToken cancel)
    {
        await RefuseIfRunningAsync(cancel);
        CheckResult.Note(MachineChecks.OfDirectories(StoreDirectory, WithLocalSettings(new())), report);
        var steps = new JoinSteps(Files, request.Member, ReadMachineId(), report, time)
        {
            CheckOfferAsync = CheckRoleAsync,
            LeaveOldClusterAsync = LeaveOldClusterAsync,
        };
        await steps.RunAsync(target, cancel);
    }

    private Task CheckRoleAsync(Offer role)
    {
        RoleRule.CheckMetadata(role, request.Metadata);
        RoleRule.Check(role, request.EnablesV3, request.Ingress.IsEnabled, request.Ports);
        return role.Etcd is null
            ? Task.CompletedTask
            : throw new JoinException("this cluster has an external etcd, which a node cannot use: use 'coreutil setup'");
    }

    /// <summary>The removal fails if a node still listens there.</summary>
    private Task RefuseIfRunningAsync(CancellationToken cancel) => UnixSocket.RemoveStaleAsync(request.Member.RootSocket.LocalPath, cancel);

    /// <summary>The new cluster then stops the units that an earlier node has left running.</summary>
    private Task LeaveOldClusterAsync()
    {
        if (request.IsForced)
        {
            EarlierData.MoveAside(Path.Combine(StoreDirectory, "member"));
            EarlierData.ForgetFleet(request.DataDirectory);
        }

        return Task.CompletedTask;
    }

    /// <summary>The group must pass through the directory to reach fleetd's socket. Returns false if the group is missing.</summary>
    private bool TryOpenForGroup()
    {
        if (request.Group is null || new UserDatabase().TryFindGroup(request.Group) is not { } group)
        {
            return request.Group is null;
        }

        using var directory = HeldPath.Open(request.DataDirectory);
        directory.SetOwner(null, group);
        File.SetUnixFileMode(request.DataDirectory, File.GetUnixFileMode(request.DataDirectory) | UnixFileMode.GroupExecute);
        return true;
    }

    private FleetConfig ReadFleetConfig(bool isOpen)
    {
        var settings = new DaemonSettings(request.Member, Files, isOpen);
        var config = WithLocalSettings(FleetConfigReader.Read(fileText: null, "", _ => null, settings.OfFleet()));
        var margin = Files.Protection.FenceMargin;
        return config with
        {
            Listen = [.. settings.ListenersOfFleet(NodeRequest.FleetSocketIn(request.DataDirectory))],
            Fence = margin is not null,
            FenceMargin = margin ?? config.FenceMargin,
        };
    }

    private FleetConfig WithLocalSettings(FleetConfig config) => config with
    {
        EtcdServers = [request.Member.RootSocket],
        Metadata = FleetConfigReader.ParseMetadata(request.Metadata),
        SocketGroup = request.Group,
        Ingress = request.Ingress,
        MetricsListen = request.Metrics,
        ConfdMetricsFile = request.ConfdMetricsFile,
        UnitManager = UnitManagerKind.Embedded,
        StateDirectory = request.DataDirectory,
        SecretKeyFile = Files.SecretKeyFile,
        CredentialsDirectory = request.CredentialsDirectory,
        FetchDirectory = Environment.IsPrivilegedProcess
            ? Path.Join(request.FetchDirectory, LocalId)
            : Path.Combine(request.DataDirectory, "fetched"),
        LocalId = LocalId,
        MachineId = ReadMachineId(),
        LeaveRunning = request.LeavesRunning,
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
