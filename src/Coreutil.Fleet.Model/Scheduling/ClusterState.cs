using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Scheduling;

/// <summary>The input of scheduling: machines, jobs and their placement.</summary>
public sealed record ClusterState(
    ImmutableSortedDictionary<string, MachineState> Machines,
    ImmutableSortedDictionary<string, Job> Jobs)
{
    /// <summary>Machines that do not answer but may come back. Their units stay assigned.</summary>
    public ImmutableHashSet<string> Late { get; init; } = [];

    /// <summary>Machines that do not answer, and may not have stopped their fenced units yet.</summary>
    public ImmutableHashSet<string> Fencing { get; init; } = [];

    /// <summary>True if a machine may run a unit whose state it has not published yet.</summary>
    public bool IsSettling { get; init; }

    /// <summary>
    /// The published states by unit and machine. A machine publishes a state before it starts a unit, and removes the state when the unit has stopped.
    /// </summary>
    public ImmutableSortedDictionary<string, ImmutableSortedDictionary<string, PublishedState>> States { get; init; } =
        RegistrySnapshot.Sorted<ImmutableSortedDictionary<string, PublishedState>>();

    /// <summary>Machines that vanished without a normal shutdown.</summary>
    public IEnumerable<string> Lost { get; init; } = [];

    public ImmutableSortedDictionary<string, Drain> Drains { get; init; } = RegistrySnapshot.Sorted<Drain>();

    public ImmutableSortedDictionary<string, string> UnitFiles { get; init; } = RegistrySnapshot.Sorted<string>();

    public ImmutableSortedDictionary<string, IReadOnlyDictionary<string, SupplyNote>> SupplyNotes { get; init; } =
        RegistrySnapshot.Empty.SupplyNotes;

    /// <summary>The restarts that are proposed or under way.</summary>
    public ImmutableArray<Restart> Restarts { get; init; } = [];

    /// <summary>The newest one comes first.</summary>
    public ImmutableArray<Preparation> Preparations { get; init; } = [];

    public Move? Move { get; init; }

    public DataCatalog Data { get; init; } = DataCatalog.Empty;

    public ImmutableSortedDictionary<string, BackupRecord> Backups { get; init; } = RegistrySnapshot.Empty.Backups;

    /// <inheritdoc cref="RegistrySnapshot.Lineage"/>
    public string[] Lineage { get; init; } = [];

    /// <summary>The backups, verifications, restores and moves that are under way.</summary>
    public ImmutableArray<DataRun> DataRuns { get; init; } = [];

    /// <summary>Names absent machines in messages.</summary>
    public ImmutableSortedDictionary<string, KnownHost> Hosts { get; init; } = RegistrySnapshot.Empty.Hosts;

    /// <inheritdoc cref="RegistrySnapshot.OpenDeployments"/>
    public ImmutableArray<Deployment> Deployments { get; init; } = [];

    /// <summary>The steps of all those deployments. No unit has steps in two of them.</summary>
    public IEnumerable<DeployStep> DeploySteps => Deployments.SelectMany(deployment => deployment.Plan.Steps);

    /// <summary>The units as a deployment will leave them that is only being planned, each with its old name if it is renamed.</summary>
    public IEnumerable<(Job Job, string? FormerName)> Planned { get; init; } = [];

    public ImmutableSortedDictionary<string, Ticket> Tickets { get; init; } = RegistrySnapshot.Empty.Tickets;

    /// <inheritdoc cref="RegistrySnapshot.FindPreviewOf"/>
    public Func<Job, Preview?> FindPreviewOf { get; init; } = _ => null;

    /// <summary>The sorted names of the applications that are closed for maintenance.</summary>
    public ImmutableArray<string> ClosedApps { get; init; } = [];

    /// <summary>The only machine for the old and the new unit of each rename under way.</summary>
    public ImmutableDictionary<string, string> Handovers { get; init; } = ImmutableDictionary<string, string>.Empty;

    public static ClusterState Of(RegistrySnapshot snapshot, IEnumerable<string> late)
    {
        ImmutableArray<Deployment> deployments = [.. snapshot.OpenDeployments];
        var steps = deployments.SelectMany(deployment => deployment.Plan.Steps);
        bool hasOperations = snapshot.Layout.HasOperations();
        var restarts = snapshot.Restarts.Values.Where(restart => restart.Stage == RestartStage.Proposed || restart.IsUnderWay);
        return new(snapshot.Machines, KeepSticky(snapshot.Jobs, steps))
        {
            Late = [.. late],
            States = snapshot.StatesByUnit,
            IsSettling = snapshot.IsSettling,
            Lost = snapshot.LostMachines,
            Data = snapshot.Data,
            Backups = snapshot.Backups,
            Lineage = snapshot.Lineage,
            DataRuns = RunsOf(snapshot),
            Hosts = snapshot.Hosts,
            Drains = snapshot.Drains,
            UnitFiles = snapshot.UnitFiles,
            SupplyNotes = snapshot.SupplyNotes,
            Preparations = snapshot.Preparations,
            Move = hasOperations ? snapshot.Move : null,
            Restarts = hasOperations ? [.. restarts] : [],
            Deployments = deployments,
            Tickets = snapshot.Tickets,
            FindPreviewOf = snapshot.Previews.IsEmpty ? _ => null : snapshot.FindPreviewOf,
            Handovers = HandoversOf(steps),
            ClosedApps = [.. snapshot.Apps.Values.Where(app => app.ClosedSince is not null).Select(app => app.Name)],
        };
    }

    public bool IsOfPreview(Job job) => FindPreviewOf(job) is not null;

    /// <summary>True for a launched timer of an application in maintenance. Its machine only loads it meanwhile.</summary>
    public bool IsPaused(Job job) =>
        job is { TargetState: TargetState.Launched, App: { } app } && ClosedApps.Contains(app) && UnitName.Suffix(job.Name) == "timer";

    /// <summary>
    /// Returns the cluster for callers that do not know the engine's late machines. Every absent machine with published states counts as late.
    /// </summary>
    public static ClusterState Of(RegistrySnapshot snapshot) => Of(
        snapshot,
        snapshot.States.Select(state => state.MachineId)
            .Where(id => !snapshot.Machines.ContainsKey(id) && snapshot.Absent.GetValueOrDefault(id) is not { IsGone: true }));

    /// <summary>True if a fleetd works on the machine, so that it follows orders and its states are current.</summary>
    public bool HasAgent(string machineId) => Machines.GetValueOrDefault(machineId) is { LeavesWith: null };

    /// <inheritdoc cref="MachineState.IsStalled"/>
    public bool IsStalled(string machineId) => Machines.GetValueOrDefault(machineId) is { IsStalled: true };

    public bool TakesUnits(string machineId) => HasAgent(machineId) && !Drains.ContainsKey(machineId);

    /// <summary>Returns the deployment under way that has a step for the unit, or null.</summary>
    public Deployment? DeploymentOf(string unit) => Deployments.FirstOrDefault(one => one.Plan.Steps.Any(step => step.Unit == unit));

    /// <summary>Returns the restore or move that keeps the unit unloaded on the machine, or null.</summary>
    public DataRun? FindHold(Job job, string machineId) =>
        DataRuns.IsEmpty ? null : DataRuns.FirstOrDefault(run => run.Holds(job, machineId));

    /// <summary>True if the unit belongs on the machine, but must not be loaded there now. That can happen to a sticky one.</summary>
    public bool KeepsUnloaded(Job job, string machineId) => FindHold(job, machineId) is not null
        || (Machines.TryGetValue(machineId, out var machine) && Placement.FindReleaseObstacle(machine) is not null);

    /// <summary>Returns null unless a restore or move takes the unit to another machine than this one.</summary>
    public string? WhyTransferred(Job job, string machineId)
    {
        foreach (var run in DataRuns)
        {
            if (run.Current.Action == DataAction.Start && run.To != machineId && run.Units.Contains(job.Name))
            {
                return $"{run.Title} takes it to Machine({run.To})";
            }
        }

        return null;
    }

    /// <summary>Returns null if the registry does not have the file.</summary>
    public StoredUnit? FindFile(string hash) =>
        UnitFiles.TryGetValue(hash, out string? value) && RegistryJson.ReadUnit(value) is { } text ? new(hash, text) : null;

    /// <summary>Returns the machines where the unit may still run.</summary>
    public IEnumerable<string> HoldersOf(string unit) => States.TryGetValue(unit, out var states)
        ? states.Keys.Where(id => Machines.ContainsKey(id) || Late.Contains(id) || (Fencing.Contains(id) && IsFenced(unit, id)))
        : [];

    /// <summary>True if the machine has published that it stops the unit when it is cut off.</summary>
    public bool IsFenced(string unit, string machineId) => FenceWaitOf(unit, machineId) is not null;

    /// <inheritdoc cref="PublishedState.FenceWait"/>
    public TimeSpan? FenceWaitOf(string unit, string machineId) => States.GetValueOrDefault(unit)?.GetValueOrDefault(machineId)?.FenceWait;

    /// <summary>Returns the unit's state on the machine, or null if there is none of this file and of the present boot.</summary>
    public PublishedState? StateOf(Job job, string? machineId)
    {
        if (machineId is null || States.GetValueOrDefault(job.Name)?.GetValueOrDefault(machineId) is not { } state)
        {
            return null;
        }

        return state.UnitHash == job.Version.On(machineId) && state.Staleness != Staleness.EarlierBoot ? state : null;
    }

    /// <summary>Returns why the machine cannot load the unit's present file yet, or null.</summary>
    public SupplyNote? NoteOf(Job job, string? machineId)
    {
        var note = machineId is null ? null : SupplyNotes.GetValueOrDefault(job.Name)?.GetValueOrDefault(machineId);
        bool isOverruled = note?.Vanished is { } copy && Data.Find(DataPlace.Parse(copy.Data))?.StampOn(machineId!) != copy.Stamp;
        return note?.Hash == job.Version.On(machineId ?? "") && !isOverruled ? note : null;
    }

    /// <summary>Returns the run as a user should see it. Only a machine that starts the unit records that a run is lost.</summary>
    public UnitRun? AsSeen(Job job, UnitRun? run) => run switch
    {
        not { Result: RunResult.Running } => run,
        _ when !Machines.ContainsKey(run.Machine) => run.Lose("its machine does not answer"),
        _ when job.TargetState == TargetState.Launched || (job.TargetMachine, job.LaunchedOn) == (run.Machine, run.Machine) => run,
        _ => run.Lose($"{job.Name} was stopped"),
    };

    /// <summary>Returns the units that belong on the machine.</summary>
    public ImmutableArray<Job> UnitsOn(MachineState machine) => Placement.UnitsOn(
        machine,
        Jobs.Values.Where(job => !job.IsGlobal && job.TargetMachine == machine.Id && job.TargetState != TargetState.Inactive),
        Jobs.Values.Where(job => job.IsGlobal && job.TargetState != TargetState.Inactive));

    /// <summary>Returns the cluster after these decisions.</summary>
    public ClusterState With(IEnumerable<Decision> decisions)
    {
        var jobs = Jobs.ToBuilder();
        foreach (var decision in decisions)
        {
            if (decision is not Decision.Wait)
            {
                jobs[decision.UnitName] = jobs[decision.UnitName] with { TargetMachine = (decision as Decision.Schedule)?.MachineId };
            }
        }

        return this with { Jobs = jobs.ToImmutable() };
    }

    public static ImmutableArray<DataRun> RunsOf(RegistrySnapshot snapshot) =>
        [.. snapshot.Backups.Values.Select(record => record.Run).OfType<DataRun>()];

    public static ImmutableDictionary<string, string> HandoversOf(IEnumerable<DeployStep> steps)
    {
        var homes = ImmutableDictionary<string, string>.Empty;
        foreach (var step in steps)
        {
            if (step.Renames is { Machine: { } home } old)
            {
                homes = homes.SetItem(old.Unit, home).SetItem(step.Unit, home);
            }
        }

        return homes;
    }

    /// <summary>A restore must find a sticky unit on the machine that has its data, even if the new file is not sticky.</summary>
    private static ImmutableSortedDictionary<string, Job> KeepSticky(
        ImmutableSortedDictionary<string, Job> jobs, IEnumerable<DeployStep> steps)
    {
        foreach (var step in steps)
        {
            if (step.WasSticky && jobs.TryGetValue(step.Unit, out var job))
            {
                jobs = jobs.SetItem(job.Name, job.AsSticky());
            }
        }

        return jobs;
    }
}
