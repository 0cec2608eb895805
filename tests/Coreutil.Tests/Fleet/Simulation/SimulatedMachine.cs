using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Previews.Expiry;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Data;
using Coreutil.Tests.Raft.Simulation;
using Microsoft.Extensions.Logging;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>One machine: a host with its units, a link to the store, and a fleetd that is started and stopped. All parts of fleetd are real.</summary>
internal sealed class SimulatedMachine
{
    private readonly DriftingTime _clock;
    private readonly SeededRandom _random;
    private readonly ILogger _log;
    private readonly FleetConfig _config;
    private FleetMember? _fleetd;
    private CancellationTokenSource _stopLoops = new();
    private CancellationTokenSource _stopWatches = new();
    private Task[] _parts = [];
    private Task _watching = Task.CompletedTask;
    private int _boot;
    private bool _hasPreviewLoop;

    public SimulatedMachine(FleetPlan plan, int number, FakeKeys store, SteppedTime time, SeededRandom random, string directory, ILogger log, Action<SimulatedMachine, string> onStop)
    {
        (_clock, _random, _log) = (new(time, 1 + (random.Next(-5, 6) / 1000.0)), random, log);
        Id = string.Create(CultureInfo.InvariantCulture, $"m{number}");
        _config = new()
        {
            MachineId = Id,
            StateDirectory = Path.Combine(directory, Id),
            CredentialsDirectory = Path.Combine(directory, "credentials"),
            FetchDirectory = Path.Combine(directory, Id, "fetched"),
            Fence = plan.HasFence,
            LeaveRunning = plan.LeavesRunning,
        };
        Directory.CreateDirectory(_config.StateDirectory);
        Host = new(time, random, isPatient: random.Chance(50), plan.Mistake, () => Link!.IsCut, unit => onStop(this, unit))
        {
            HasSlowLoads = plan.HasSlowLoads,
            StartDelay = plan.StartDelay,
        };
        Link = new(store, new(_config.EtcdKeyPrefix), Id, time, random, plan.Mistake) { LatePercent = plan.HasLateWrites ? 2 : 0 };
        Downloads = new(time);
    }

    public static SecretKey ClusterKey { get; } = new("the key of the simulated cluster");

    public string Id { get; }

    public string StateDirectory => _config.StateDirectory;

    /// <summary>The key of the next fleetd.</summary>
    public SecretKey? Key { get; set; } = ClusterKey;

    /// <summary>The release that the next fleetd publishes.</summary>
    public string Release { get; set; } = ProgramVersion.Current;

    /// <summary>What the next fleetd publishes about its filter.</summary>
    public PortFilterState? PortFilter { get; set; }

    /// <summary>The disk that the next fleetd finds.</summary>
    public string? Disk { get; set; } = "first";

    /// <summary>The metadata that the next fleetd publishes.</summary>
    public ImmutableSortedDictionary<string, string> Metadata { get; set; } = MachineState.NoMetadata;

    /// <summary>The store of backups for the next fleetd, or null.</summary>
    public SimulatedVault? Vault { get; set; }

    public bool HasRestic { get; set; } = true;

    /// <summary>What the next fleetd does for a reboot. Null: it cannot reboot.</summary>
    public Func<CancellationToken, Task>? Reboot { get; set; }

    public bool NeedsReboot { get; set; }

    /// <summary>The members of etcd, as the next fleetd sees them.</summary>
    public EtcdSurvey? Etcd { get; set; }

    public SimulatedDownloads Downloads { get; }

    /// <summary>The values of the secrets that the machine has in plain files.</summary>
    public IEnumerable<string> PlainValues => PlainFiles.Select(File.ReadAllText).Order(StringComparer.Ordinal);

    private string[] PlainFiles =>
        Path.Combine(_config.CredentialsDirectory, Id) is var own && Directory.Exists(own) ? Directory.GetFiles(own) : [];

    public SimulatedHost Host { get; }

    public SimulatedLink Link { get; }

    public FleetMember? Fleetd => _fleetd;

    /// <summary>Cancelled when the present fleetd ends.</summary>
    public CancellationToken Ended => _stopLoops.Token;

    public bool HasFleetd => _fleetd is not null;

    /// <summary>True while fleetd stops its fenced units because its last heartbeat is too old.</summary>
    public bool IsFenced => _fleetd is { Fence.IsStopDue: true };

    /// <summary>True while fleetd is stopping.</summary>
    public bool IsLeaving { get; private set; }

    /// <summary>The time during which the store was available and this machine was not, since their last contact.</summary>
    public TimeSpan Absence { get; set; }

    /// <summary>The last time when no member of the store answered this machine.</summary>
    public TimeSpan LastIsolation { get; set; }

    /// <summary>True if the store has lost its data, including that of this machine, and the two have had no contact since.</summary>
    public bool IsForgotten { get; set; }

    public void Start()
    {
        if (HasFleetd || IsLeaving)
        {
            return;
        }

        (_stopLoops, _stopWatches) = (new(), new());
        string boot = string.Create(CultureInfo.InvariantCulture, $"{Id}-{_boot}");
        var keys = Link.Guarded(_config.AgentTtl, _clock);
        var state = new MachineState
        {
            Id = Id,
            PublicIp = Id,
            Metadata = Metadata,
            Memory = 1 << 30,
            Cpus = 2,
            PortFilter = PortFilter,
            ContainerEngine = ContainerEngine.Docker,
            Architecture = "amd64",
            IsNative = true,
            Instance = boot,
            Disk = Disk,
            Fences = _config.Fence ? FenceScope.Movable : FenceScope.Deployed,
            Version = FleetVersion.Current,
            CoreutilVersion = Release,
            SecretKeyId = Key?.Id,
        };
        _fleetd = new(
            _config,
            () => state with { HasRestic = HasRestic },
            new(keys, Host, new(new("unix:///nowhere/docker.sock"), _clock, _log), _clock, _log)
            {
                Boot = boot,
                Reboot = Reboot,
                NeedsReboot = () => NeedsReboot,
                Etcd = Etcd,
                Random = _random,
                Check = Host.Check,
                KillAsync = Host.KillAsync,
                LacksQuorumAsync = _ => Task.FromResult(Link.SeesOutage),
                SecretKeys = Key is null ? null : new(Key),
                Fetch = Downloads.ProvideAsync,
                SiblingsDirectory = Path.Combine(StateDirectory, "siblings"),
                Witness = new FullPass(),
                DataWorker = Vault?.WorkerOn(Id),
            });
        _watching = _fleetd.WatchAsync(_stopWatches.Token);
        _parts = _fleetd.Run(_stopLoops.Token);
        if (_hasPreviewLoop)
        {
            RunPreviewLoop();
        }
    }

    /// <summary>Adds the loop that ends previews to this fleetd and the later ones. Most tests have none, and save its passes.</summary>
    public void RunPreviewLoop()
    {
        _hasPreviewLoop = true;
        if (_fleetd is { } fleetd)
        {
            string notes = Path.Combine(_config.StateDirectory, "deadlines");
            var deadlines = new PreviewDeadlines(fleetd.Registry, Link, new(_config.EtcdKeyPrefix), notes, _clock);
            var loop = new PreviewLoop(fleetd.Registry, deadlines, () => fleetd.Metrics.Current.LeaderSince > 0, _ => { }, _clock);
            _parts = [.. _parts, loop.RunAsync(_stopLoops.Token)];
        }
    }

    /// <summary>Kills fleetd. The requests that it has sent still arrive.</summary>
    public void Kill()
    {
        _fleetd = null;
        _stopLoops.Cancel();
        _stopWatches.Cancel();
    }

    /// <summary>Stops fleetd gracefully, like the service manager.</summary>
    public async Task StopAsync()
    {
        if (_fleetd is not { } fleetd)
        {
            return;
        }

        _fleetd = null;
        IsLeaving = true;
        var mode = _config.LeaveRunning && !Host.IsHostStopping ? LeaveMode.Keep : LeaveMode.Purge;
        var watches = _stopWatches;
        _stopLoops.Cancel();
        await Task.WhenAll(_parts).EndAsync();
        await fleetd.LeaveAsync(mode);
        watches.Cancel();
        IsLeaving = false;
    }

    /// <summary>Simulates a power failure. No unit runs afterwards, and the next start is another boot.</summary>
    public void LosePower()
    {
        Kill();
        Host.LoseEverything();
        Array.ForEach(PlainFiles, File.Delete);
        _boot++;
    }

    /// <summary>The exception of a part of fleetd that ended by itself.</summary>
    public Exception? Failure => _parts.Append(_watching).Select(part => part.Exception?.GetBaseException()).FirstOrDefault(failure => failure is not null);
}
