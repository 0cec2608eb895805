using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.Core.ServiceManager;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Firewall;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Migrations.Data;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Stalls;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;
using Coreutil.Units.Files;
using Coreutil.Units.Systemd;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet;

/// <summary>The treatment of the units and the registration when fleetd ends.</summary>
public enum LeaveMode
{
    /// <summary>The units are stopped and can start elsewhere. The machine is removed from the registry.</summary>
    Purge,

    /// <summary>The units continue without fleetd. The engine leaves them assigned to this machine for a while.</summary>
    Keep,

    /// <summary>Another fleetd on this machine takes over at once.</summary>
    HandOver,
}

/// <summary>The environment of a machine. A simulation provides its own.</summary>
/// <param name="Keys">The store.</param>
/// <param name="Manager">The unit manager of this machine.</param>
/// <param name="Containers">The containers of the units.</param>
/// <param name="Time">The clock.</param>
/// <param name="Log">The log.</param>
internal sealed record MemberGround(IKeysApi Keys, IUnitManager Manager, MachineContainers Containers, TimeProvider Time, ILogger Log)
{
    /// <summary>The identifier of this boot. Null: ask the kernel.</summary>
    public string? Boot { get; init; }

    /// <summary>The keys for secrets. Null: the machine has none.</summary>
    public SecretKeys? SecretKeys { get; init; }

    /// <summary>Gives a worker its secrets. Null: the machine opens them itself.</summary>
    public ISecretSource? Members { get; init; }

    public IUploadSource? Uploads { get; init; }

    public DiskSpace Space { get; init; } = new();

    public Random Random { get; init; } = Random.Shared;

    /// <summary>Answers a <c>Check=</c> with its failure or null. Null: request the URL.</summary>
    public Func<Uri, string?>? Check { get; init; }

    /// <summary>False in a simulation, because a proxy is a real process.</summary>
    public bool HasProxies { get; init; }

    /// <summary>Keeps the files of <c>Siblings=</c> out of the cache, whose cleaning needs a thread that a simulation lacks.</summary>
    public string? SiblingsDirectory { get; init; }

    /// <summary>Null in a simulation.</summary>
    public MachineEngine? Engine { get; init; }

    /// <summary>Null unless <c>setup</c> or <c>node</c> has formed the cluster.</summary>
    public RosterWatch? Roster { get; init; }

    public IPassWitness? Witness { get; init; }

    public EtcdSurvey? Etcd { get; init; }

    /// <inheritdoc cref="FenceGuard.LacksQuorumAsync"/>
    public Func<CancellationToken, Task<bool>> LacksQuorumAsync { get; init; } = _ => Task.FromResult(false);

    /// <summary>Kills a unit of a simulation. Null: the unit has real processes.</summary>
    public Func<string, CancellationToken, Task>? KillAsync { get; init; }

    /// <summary>Null if nothing would start fleetd again.</summary>
    public Func<CancellationToken, Task>? Reboot { get; init; }

    public Func<bool> NeedsReboot { get; init; } = () => File.Exists("/run/reboot-required");

    /// <summary>Works on the data of a simulation. Null: a machine with an <see cref="Engine"/> runs real processes.</summary>
    public IDataWorker? DataWorker { get; init; }

    /// <inheritdoc cref="UnitSupplies.Fetch"/>
    public Func<IEnumerable<FetchItem>, CancellationToken, Task>? Fetch { get; init; }
}

/// <summary>One machine of the fleet, on any store: presence, agent and engine.</summary>
internal sealed class FleetMember
{
    private static readonly TimeSpan _retry = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _shortestPurge = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _longestPurge = TimeSpan.FromHours(1);
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly FleetConfig _config;
    private readonly string _id;
    private readonly UnitStatePublisher _publisher;
    private readonly HttpChecks _checks;
    private readonly FenceGuard _fenceGuard;
    private readonly KnownRegistry _known;
    private readonly PortFilter? _filter;
    private readonly ConnectProbes? _probes;
    private readonly MemoryWatch? _memory;
    private readonly RebootOrders? _reboots;
    private readonly DataKeeper? _dataKeeper;
    private readonly PreviewData? _previews;
    private readonly PreviewCaches? _previewCaches;
    private readonly EngineCare? _engineCare;
    private readonly EngineLoop _engine;
    private readonly TaskCompletionSource _registered = Waiting.NewSignal();

    public FleetMember(FleetConfig config, Func<MachineState> readMachine, MemberGround ground)
    {
        (_config, _time, _log, _id) = (config, ground.Time, ground.Log, readMachine().Id);
        var paths = new RegistryKeys(config.EtcdKeyPrefix);
        Mirror = new(ground.Keys, paths, _time, _log) { PollInterval = config.DisableWatches ? config.EngineReconcileInterval : null };
        Watch = new(ground.Keys, paths, _id, _time, _log) { Disk = readMachine().Disk };
        Registry = new(ground.Keys, paths, Mirror) { DepartureTtl = config.DepartureTtl };
        Engine = new()
        {
            Interval = config.EngineReconcileInterval,
            RescheduleGrace = config.EngineRescheduleGrace,
            AgentTtl = config.AgentTtl,
            CanLead = !config.DisableEngine,
            Random = ground.Random,
            Witness = ground.Witness,
            Etcd = ground.Etcd,
        };
        Lease = new(ground.Keys, paths, _id, EngineLoop.ProtocolVersion, Engine.LeaseTtl);
        var known = _known = new KnownRegistry(Path.Combine(config.StateDirectory, "registry"));
        var care = new RegistryCare(ground.Keys, paths, _time, _log) { DepartureTtl = config.DepartureTtl };
        _engine = new(Registry, Lease, Watch, known, care, Engine, Metrics, _time, _log);
        if (ground.Reboot is { } reboot)
        {
            var libraries = ground.HasProxies ? new ReplacedLibraries(() => Units!.WereRead ? Units.Current.Keys : null, _time) : null;
            _reboots = new(Watch, readMachine().Instance, reboot, _time, _log)
            {
                IsRequiredAsync = async cancel => ground.NeedsReboot() || (libraries is not null && await libraries.AreInUseAsync(cancel)),
            };
        }

        var specifiers = new SpecifierContext { HostName = Environment.MachineName, MachineId = _id };
        string boot = ground.Boot ?? BootIdentity.Read(ground.Manager.SoftReboots);
        Units = new(ground.Manager, new(Path.Combine(config.StateDirectory, "launched"), boot), specifiers);
        var fenceRecord = new FenceRecord(Path.Combine(config.StateDirectory, "fence"), boot);
        Fence = new(Watch, fenceRecord, new(config.AgentTtl, config.FenceMargin, config.Fence), _time, _log);
        var volumes = LoadedVolumes.Read(config.StateDirectory);
        var releases = new RegisteredReleases(ground.Keys, paths);
        Presence = new(Registry, Watch, Describe, config.AgentTtl, _time, _log)
        {
            OnAccepted = Fence.OnBeat,
            MayHaveUnits = () => known.IsAny,
            FindObstacleAsync = cancel => releases.FindObstacleAsync(_id, ProgramVersion.Current, cancel),
            HasReported = () => _publisher!.HasReported,
        };
        var inspector = ground.Check is null ? new PortInspector(ground.Manager, ground.Containers) : null;
        _checks = new(_time, inspector, ground.Check) { IsExcused = IsExcused };
        var announcements = new Announcements(ground.Keys, paths, _id, config.AgentTtl, _time);
        var primaries = new PrimaryClaims(_checks, Registry, _time);
        var health = new UnitHealth(_checks, primaries, announcements, _id, () => Presence.PublicIp, _time, _log)
        {
            HasLostAddress = () => Presence.HasLostAddress,
            IsOnTrial = (name, hash) => Watch.Assignment?.IsOnTrial(name, hash) == true,
        };
        var open = new OpenRuns(Path.Combine(config.StateDirectory, "runs"), boot);
        var repairs = new UnitRepairs(_time);
        var retries = new UnitRetries(ground.Manager, Units, _time, _log);
        var secrets = ground.Members ?? new StoredSecrets(ground.SecretKeys, Registry);
        string secretsDirectory = Path.GetFullPath(Path.Combine(config.CredentialsDirectory, LocalId));
        var credentials = new CredentialFiles(secretsDirectory, secrets)
        {
            ManagerLimit = ground.Manager.CredentialsLimit,
        };
        var cache = Cache = new FetchCache(Path.GetFullPath(config.FetchDirectory), config.FetchLimit, _time)
        {
            Space = ground.Space,
            CopyUpload = ground.Uploads is null ? null : ground.Uploads.DownloadAsync,
            ReadSecret = async (name, cancel) =>
                await Registry.ReadCurrentSecretAsync(name, cancel) is { } version ? await secrets.ReadAsync(version, cancel) : null,
        };
        ground.Space.Add(Path.GetFullPath(config.FetchDirectory), _ => Task.FromResult(cache.ListSpare()));
        Workloads = new(ground.Manager, Units, ground.Containers);
        if (ground.HasProxies)
        {
            Proxies = new(config, _id, ground.Manager, secrets, NewView, Presence.OnChanged, _time, _log);
            _probes = new(Units, Workloads, Presence.OnChanged, _time);
            _memory = new(Units, Workloads, new(Workloads, _id, _time), Presence.OnChanged, _time);
        }

        if (ground is { Engine: { } containerEngine, Uploads: { } uploads })
        {
            Images = new(containerEngine, new(config.FetchDirectory, uploads), new(_time), secretsDirectory, cache.ReadSecret)
            {
                MachineId = LocalId,
                Volumes = new(Path.Combine(config.StateDirectory, "image-volumes")),
                Damage = new(Path.Combine(config.StateDirectory, "image-loads"), boot),
                ListCopies = cancel => RegistryTree.ReadCopiesAsync(ground.Keys, paths, cancel),
            };
            _engineCare = new(Images, LocalId, _time, _log) { ListLeftBehind = Workloads.ListLeftBehindAsync };
        }

        Masks = new(credentials, name => Units.Current.GetValueOrDefault(name)?.Application, config.DepartureTtl, _time)
        {
            Stored = ground.Members is null ? secrets : null,
        };
        var supplies = new UnitSupplies(credentials, cache, Registry, _id, _time, _log)
        {
            Masks = Masks,
            Fetch = ground.Fetch,
            Ports = Proxies?.Ports,
            Images = Images,
            ReadHost = () => new(LocalId, UnitPorts.FindPublishable(Presence.PublicIp), HasSystemd: ground.Manager is SystemdUnitManager)
            {
                OomScore = OomScore.Raised,
            },
        };
        var worker = CreateDataWorker(ground, secretsDirectory, cache.ReadSecret);
        var runs = new UnitRuns(Registry, ground.Manager, Units, open, worker, _id, _time, _log);
        _dataKeeper = worker is null ? null : CreateDataKeeper(worker, hasProcesses: ground.Engine is not null);
        _previews = ground.Engine is null ? null : CreatePreviewData(ground.Engine, ground.Keys, paths);
        _previewCaches = _previews is null ? null : new(cache, Images?.Uses, ground.Keys, paths, _time)
        {
            ReadOrders = () => _previews.Orders,
            IsLoaded = (name, hash) => Units.Current.GetValueOrDefault(name)?.Hash == hash,
        };
        var files = new UnitFiles(Registry, Units, supplies, new(Units, _id), open, _time)
        {
            Data = _dataKeeper,
            Previews = _previews,
            Siblings = new(ground.SiblingsDirectory ?? Path.GetFullPath(Path.Combine(config.FetchDirectory, "siblings", LocalId))),
            Guards = _dataKeeper?.Guard.Starts is { } starts ? new(starts, ground.Manager, Units) : null,
        };
        _publisher = new(
            Registry, Watch, ground.Manager, Units, ground.Containers, health, runs, repairs, retries, _id, config.AgentTtl, _time, _log)
        {
            FenceWaitOf = Fence.WaitOf,
            IsExcused = IsExcused,
            Guard = _dataKeeper?.Guard,
            IsStoreFull = () => Presence.IsStoreFull,
            Instance = readMachine().Instance,
        };
        Ports = new(health.FindEndpoint, _time) { IsStandby = primaries.IsStandby };
        var drains = new RequestDrains(Registry, health, inspector, _id, _time, _log);
        var stops = new UnitStops(Watch, ground.Manager, Units, health, _publisher, runs, drains, _time, _log);
        _fenceGuard = new(Fence, Watch, ground.Manager, Units, stops, _id, _time, _log)
        {
            KillAsync = ground.KillAsync ?? Workloads.KillAsync,
            LacksQuorumAsync = ground.LacksQuorumAsync,
            NoticedOutage = Engine.NoticedOutage,
        };
        var userStops = new UserStops(ground.Manager, Units, Path.Combine(config.StateDirectory, "stopped"));
        if (ground.Roster is { } roster)
        {
            var filtered = new FilteredUnits(ground.Manager, Units, ground.Containers.FindKnown) { Containers = ground.Containers };
            _filter = new(config, roster, filtered, new Nft(), _time, _log) { OnChanged = Presence.OnChanged };
        }

        Agent = new(
            Registry, Watch, ground.Manager, Units, _publisher, new(Registry, _publisher, _id), stops, files, runs, repairs,
            retries, userStops, known, Fence, _id, _time, _log)
        {
            Filter = _filter,
            ReadAddress = () => IPAddress.TryParse(Presence.PublicIp, out var address) ? address : null,
        };

        MachineState Describe()
        {
            var machine = readMachine();
            var failing = Proxies?.Traffic.Failing ?? [];
            var vitals = machine.Vitals with
            {
                FailingRoutes = [.. failing.Select(route => route.Address)],
                FailedVisits = failing,
                BlockedConnections = _probes?.Blocked ?? [],
                UnreachableEndpoints = Proxies?.UnreachableServices ?? [],
                Kills = _memory?.Kills,
            };
            machine = machine with { Vitals = vitals, CanReboot = _reboots is not null, NeedsReboot = _reboots?.IsRequired == true };
            return machine with { Ingress = Proxies?.IngressState, DataOf = volumes, PortFilter = _filter?.State ?? machine.PortFilter };
        }

        RoutingView NewView() => new(Mirror, Watch, known, config.AgentTtl, _time)
        {
            ListDeclining = () => Array.ConvertAll(primaries.ListDeclining(), unit => new Instance(unit, _id)),
        };
    }

    /// <summary>Null in a simulation.</summary>
    public MachineProxies? Proxies { get; }

    /// <summary>Null in a simulation.</summary>
    public MachineImages? Images { get; }

    public FetchCache Cache { get; }

    public EngineSettings Engine { get; }

    public EngineMetrics Metrics { get; } = new();

    public RegistryMirror Mirror { get; }

    public AssignmentWatch Watch { get; }

    public EtcdRegistry Registry { get; }

    public EngineLease Lease { get; }

    public LocalUnits Units { get; }

    public Workloads Workloads { get; }

    internal PortConnector Ports { get; }

    internal JournalMasks Masks { get; }

    public AgentLoop Agent { get; }

    public UnitFence Fence { get; }

    public MachinePresence Presence { get; }

    /// <summary>Completes when the machine is registered for the first time.</summary>
    public Task Registered => _registered.Task;

    private string LocalId => _config.LocalId ?? _id;

    private string DataDirectory => Path.GetFullPath(Path.Combine(_config.StateDirectory, "data"));

    /// <summary>Follows the store. It continues while the machine leaves the cluster.</summary>
    public Task WatchAsync(CancellationToken cancel) => Task.WhenAll(Mirror.RunAsync(cancel), Watch.RunAsync(cancel));

    /// <summary>Starts the active parts. None of them ends by itself.</summary>
    public Task[] Run(CancellationToken cancel) =>
    [
        Presence.RunAsync(OnRegisteredAsync, cancel),
        .. _fenceGuard.Run(cancel),
        _checks.RunAsync(cancel),
        .. Proxies?.Run(cancel) ?? [],
        .. new[] { _filter?.RunAsync(cancel), _probes?.RunAsync(cancel), _memory?.RunAsync(cancel) }.OfType<Task>(),
        .. new[] { _previews?.RunAsync(cancel), _previewCaches?.RunAsync(cancel) }.OfType<Task>(),
        .. _reboots is null ? [] : (Task[])[_reboots.RunAsync(Presence.OnChanged, cancel)],
        .. _engineCare is null ? [] : (Task[])[_engineCare.RunAsync(cancel)],
        RunRegisteredAsync(Agent.RunAsync, cancel),
        RunRegisteredAsync(_publisher.RunAsync, cancel),
        RunRegisteredAsync(_engine.RunAsync, cancel),
    ];

    /// <summary>Returns the loops of <see cref="Run"/>. One that this machine lacks is null.</summary>
    public WatchedPart?[] ListParts() =>
    [
        WatchedPart.VitalLoop(_publisher.Progress, "publishes the states of units") with
        {
            HidesStates = true,
            IsWorthRestart = () => !_publisher.HasLocalFailure,
        },
        WatchedPart.VitalLoop(_checks.Progress, "runs the checks") with { HidesStates = true },
        WatchedPart.VitalLoop(Agent.Progress, "starts and stops units"),
        WatchedPart.VitalLoop(Presence.Progress, "sends heartbeats") with { WorksWithoutStore = true },
        WatchedPart.Loop(_engine.Progress, "places units"),
        WatchedPart.Loop(Proxies?.IngressProgress, "updates the ingress"),
        WatchedPart.Loop(Proxies?.IngressCheckProgress, "checks instances for the ingress"),
        WatchedPart.Loop(Proxies?.ConnectProgress, "updates the proxy of Connect="),
        WatchedPart.Loop(Proxies?.ConnectCheckProgress, "checks instances for Connect="),
        WatchedPart.Loop(_probes?.Progress, "tries Connect= from containers"),
        WatchedPart.Loop(_filter?.Progress, "keeps ports private"),
        WatchedPart.Loop(_memory?.Progress, "watches the memory"),
        WatchedPart.Loop(_reboots?.Progress, "takes orders to reboot"),
        WatchedPart.Chore(_fenceGuard.Progress, "stops units after a cut-off") with { WorksWithoutStore = true },
        WatchedPart.Chore(_engineCare?.Progress, "removes unused images"),
        WatchedPart.Chore(_previews?.Progress, "deletes the data of previews"),
        WatchedPart.Chore(_previewCaches?.Progress, "frees the images of previews"),
    ];

    /// <summary>Leaves the cluster. Called after the active parts have ended.</summary>
    public async Task LeaveAsync(LeaveMode mode)
    {
        var longest = Units.Current.Values.Select(unit => unit.LongestStop).Append(_shortestPurge).Max();
        longest += Fence.IsArmed ? Fence.Settings.StopAfter + Fence.Settings.Wait : TimeSpan.Zero;
        longest = longest < _longestPurge ? longest : _longestPurge;
        using var limit = new CancellationTokenSource(longest, _time);
        var cancel = limit.Token;
        try
        {
            if (mode == LeaveMode.Purge)
            {
                var (hold, telling, purge) = (HoldWhileStoppingAsync(longest, cancel), TellLeavingAsync(cancel), PurgeUnitsAsync(cancel));
                await Task.WhenAll(_fenceGuard.RunDuringAsync(UntilHeldAsync(hold, purge), cancel), telling, purge);
                await (Proxies?.StopAsync(cancel) ?? Task.CompletedTask);
                await (_filter?.StopAsync(cancel) ?? Task.CompletedTask);
                if (Presence.IsRegistered)
                {
                    await Registry.RemoveMachineAsync(_id, cancel);
                }
            }
            else if (mode == LeaveMode.Keep && Fence.IsArmed)
            {
                await _fenceGuard.RunDuringAsync(KeepFencedUnitsAsync(cancel), cancel);
            }
            else if (mode == LeaveMode.Keep)
            {
                await HoldForAbsenceAsync(cancel);
                await TellLeavingAsync(cancel);
            }

            await Lease.ReleaseAsync(cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure) || failure is OperationCanceledException)
        {
            // The store is unreachable. The remaining keys expire.
            _log.LeaveIncomplete(failure.Message);
        }
    }

    /// <summary>The machine stays registered until its object expires. Units that it got in this time would wait for it in vain.</summary>
    private async Task TellLeavingAsync(CancellationToken cancel)
    {
        try
        {
            // The agent may not have read the units of the previous fleetd yet.
            await Presence.TellLeavingAsync([.. (await Units.ReadAsync(cancel)).Keys], cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            _log.LeavingUntold(failure.Message);
        }
    }

    private bool IsExcused(string unit) => _dataKeeper?.IsExcused(unit) == true;

    private IDataWorker? CreateDataWorker(MemberGround ground, string secretsDirectory, Func<string, CancellationToken, Task<byte[]?>> read)
    {
        if (ground.Engine is not { } engine)
        {
            return ground.DataWorker;
        }

        return new WorkerUnits(ground.Manager, Path.Combine(secretsDirectory, "_data"), DataDirectory, _time)
        {
            ReadSecret = read,
            FindGroup = new FreezerGroups(new(ground.Manager, Units, ground.Containers)).FindAsync,
            UseEngine = engine.Use,
            ImageVolumes = Images?.Volumes,
        };
    }

    private DataKeeper CreateDataKeeper(IDataWorker worker, bool hasProcesses)
    {
        var guard = new VanishGuard(worker, DataDirectory)
        {
            Starts = hasProcesses ? new(StartGuard.DirectoryIn(_config.StateDirectory), Environment.ProcessPath ?? "coreutil") : null,
            IsStoppedByUser = IsStoppedByUser,
            IsShared = copy => ListPlaces().Any(other => other.Unit != copy.Unit && other.Uses(DataPlace.Parse(copy.Data))),
        };
        return new(worker, new(DataDirectory), ListLoaded, _time)
        {
            Guard = guard,
            Found = new(worker, DataDirectory),
            ClaimForPreviewAsync = (task, cancel) => _previews?.ClaimRestoredAsync(task, cancel) ?? Task.CompletedTask,
        };

        // The service of a timer is never wanted as launched, and its ends are no stops.
        bool IsStoppedByUser(string name) => Watch.Orders is Orders.Assigned(var orders)
            && !orders.Units.Any(unit => unit.Name == name && unit.TargetState == TargetState.Launched)
            && Units.TriggersOf(name.Equals).Length == 0;

        IEnumerable<(string, IEnumerable<NamedData>)> ListLoaded() =>
            Units.Current.Select(unit => (unit.Key, unit.Value.Data.AsEnumerable()));
    }

    private IEnumerable<UnitPlaces> ListPlaces() =>
        Units.Current.Select(unit => UnitPlaces.Of(unit.Key, unit.Value.Text ?? "", imageVolumes: []));

    private PreviewData CreatePreviewData(MachineEngine engine, IKeysApi keys, RegistryKeys paths) =>
        new(new(engine.Use, LocalId, _time), Path.Combine(_config.StateDirectory, "previews"), keys, paths, _id, _time, _log)
        {
            ListLoaded = ListPlaces,
            OnDeleted = place =>
            {
                _dataKeeper?.Guard.Forget(place.Key);
                Images?.Volumes.Forget(place.Name);
            },
        };

    private async Task OnRegisteredAsync(CancellationToken cancel)
    {
        // With this hold, fence=true also works under an engine that reads no fence from the states.
        await Registry.HoldMachineAsync(_id, _config.Fence ? Fence.Settings.Wait : TimeSpan.Zero, cancel);
        await _publisher.ForgetAsync(cancel);
        _registered.TrySetResult();
    }

    private async Task RunRegisteredAsync(Func<CancellationToken, Task> run, CancellationToken cancel)
    {
        await _registered.Task.WaitAsync(cancel);
        await run(cancel);
    }

    private Task HoldForAbsenceAsync(CancellationToken cancel) =>
        Registry.HoldMachineAsync(_id, _config.Fence ? Holds.Forever : Holds.Absence, cancel);

    /// <exception cref="InvalidDataException">The store has lost its data, so the engine does not know which units to hold.</exception>
    private async Task HoldInOwnRegistryAsync(CancellationToken cancel)
    {
        if (!_known.IsTrusted(await Registry.ReadEpochAsync(cancel), hasUnits: true))
        {
            throw new InvalidDataException("this is not the registry that this machine works for");
        }

        await HoldForAbsenceAsync(cancel);
    }

    /// <summary>
    /// Tells the cluster that the fenced units stay until fleetd is back, because nothing else could stop them. If the store cannot be
    /// reached before their stop is due, it waits for their end.
    /// </summary>
    private async Task KeepFencedUnitsAsync(CancellationToken cancel)
    {
        while (!Fence.IsStopDue)
        {
            if (await ExpectedFailure.TryAsync(HoldInOwnRegistryAsync(cancel)) && !Fence.IsStopDue)
            {
                Fence.OnHeld();
                await TellLeavingAsync(cancel);
                return;
            }

            await Task.Delay(_retry, _time, cancel);
        }

        await Units.ReadAsync(cancel);
        while (await _fenceGuard.ListRunningAsync(cancel) is not [])
        {
            await Task.Delay(_retry, _time, cancel);
        }
    }

    /// <summary>Returns when the fenced units need no guard any more, because the engine waits for their stop, or they are gone.</summary>
    private async Task UntilHeldAsync(Task<bool> hold, Task purge)
    {
        if (!await hold || Fence.IsStopDue)
        {
            await purge;
        }
    }

    /// <summary>
    /// Keeps the units assigned to this machine while they stop. The heartbeats have ended, so a slow unit would otherwise start elsewhere
    /// too early. Returns true if the store has the hold.
    /// </summary>
    private async Task<bool> HoldWhileStoppingAsync(TimeSpan longest, CancellationToken cancel)
    {
        for (bool isRetry = false; Presence.IsRegistered && !Units.Current.IsEmpty; isRetry = true)
        {
            if (await ExpectedFailure.TryAsync(Registry.HoldMachineAsync(_id, longest, cancel)))
            {
                // A store that was away may have lost the states, and only they tell which units the hold is for.
                if (isRetry)
                {
                    await _publisher.PublishAsync(cancel);
                }

                return true;
            }

            await Task.Delay(_retry, _time, cancel);
        }

        return false;
    }

    private async Task PurgeUnitsAsync(CancellationToken cancel)
    {
        await Agent.PurgeAsync(cancel);
        while (!Units.Current.IsEmpty)
        {
            await Task.Delay(_retry, _time, cancel);
            await Agent.PurgeAsync(cancel);
        }
    }
}
