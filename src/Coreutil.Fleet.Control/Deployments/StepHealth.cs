using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Deployments;

/// <summary>Judges the steps of a deployment after their files have been changed.</summary>
internal sealed class StepHealth(Deployment deployment, ClusterState state)
{
    private readonly Lazy<Board> _board = new(() => new(state));
    private readonly StepChanges _changes = new(deployment, state);
    private readonly EarlyRestarts _restarts = new(deployment, state);
    private readonly LostMachines _lost = new(state);

    /// <summary>Returns what a user has done that keeps the steps from their goal, or null.</summary>
    public string? FindConflict(IEnumerable<DeployStep> steps) => FirstOf(steps.Select(FindConflict));

    /// <summary>Returns why the new version has failed for good, or null.</summary>
    public OperationReason? FindFailure(IEnumerable<DeployStep> steps) => FirstOf(steps.Select(FindFailure));

    /// <summary>Returns what the steps still wait for, or null.</summary>
    public OperationReason? FindTrouble(IEnumerable<DeployStep> steps) =>
        FirstOf(steps.Where(step => !IsSkipped(step)).Select(step => FindOwnTrouble(step) ?? FindOthersTrouble(step) ?? FindLack(step)));

    public int CountAllowedRestarts(IEnumerable<DeployStep> steps) => (
        from step in steps
        let job = FindJob(step)
        where job is not null
        from id in PlacesOf(job, step.Machine)
        select _restarts.CountAllowed(job, id, IsNew(step))).Sum();

    /// <summary>
    /// Returns the step as it must begin. It does not test a service that a user has stopped or destroyed since the plan.
    /// </summary>
    public DeployStep WithPresentTarget(DeployStep step)
    {
        var job = state.Jobs.GetValueOrDefault(step.Unit);
        return step.TestsService && IsEndedByUser(step, job) ? step with { Target = job?.TargetState ?? TargetState.Inactive } : step;
    }

    /// <summary>A restore does not wait for a primary, because that may still have the new file, which hides it.</summary>
    private OperationReason? FindLack(DeployStep step) =>
        step.NeedsPrimary && !deployment.IsRestoring ? Primaries.FindMissing(state, step.Unit) : null;

    private static bool IsEndedByUser(DeployStep step, Job? job) =>
        job is null ? step.From is not null : job.IsStopped || job.TargetState == TargetState.Inactive;

    private static bool IsNew(DeployStep step) => step is { From: null, Renames: null } or { IsCheck: true };

    /// <summary>A version that ends is no successor for one that kept running.</summary>
    private bool HasFinished(Job job, string? machineId) => Readiness.HasFinished(state, job, machineId)
        && (deployment.IsRestoring || !deployment.Plan.Steps.Any(step => step.Unit == job.Name && ReplacesRunning(step)));

    private static bool ReplacesRunning(DeployStep step) => step is { From: not null, IsCheck: false } && step.Healthy.Contains(step.Unit);

    private string? FindConflict(DeployStep step)
    {
        var job = state.Jobs.GetValueOrDefault(step.Unit);
        if (job is not null && StepChanges.IsForeign(step, job))
        {
            return $"{step.Unit} was replaced by somebody else";
        }

        if (IsStoppedInTest(step, job))
        {
            return $"somebody has {(job is null ? "destroyed" : "stopped")} {step.Unit} before its new file had passed";
        }

        // The later steps rely on a command, so it cannot be left out.
        bool isAwaited = step is { RunsOnce: true, Target: TargetState.Launched } && deployment.Batch.Contains(step);
        bool isPending = (job is null || step.FromTarget is not null) && _changes.Changes(step);
        bool isEnded = !isPending && job?.TargetState != TargetState.Launched;
        bool hasSucceeded = job?.Unit.Hash == step.To && job.OnlyRun?.Result == RunResult.Succeeded;
        return isAwaited && isEnded && !hasSucceeded ? $"somebody has stopped or destroyed {step.Unit} before it had succeeded" : null;
    }

    /// <summary>Such a stop must not count as a pass, because a broken file would then go on to the healthy instances.</summary>
    private bool IsStoppedInTest(DeployStep step, Job? job)
    {
        if (!step.TestsService || !IsEndedByUser(step, job) || !deployment.Batch.Contains(step))
        {
            return false;
        }

        bool fileStays = deployment.Plan.Steps.Any(one => one.To == step.To && one.TestsService && state.Jobs.ContainsKey(one.Unit));
        if (!fileStays)
        {
            return false;
        }

        return !deployment.Plan.Steps.Take(deployment.Progress.Checked).Any(passed => passed.TestsService && passed.To == step.To);
    }

    private OperationReason? FindFailure(DeployStep step)
    {
        if (FindJob(step) is not { } job || step.IsExcused)
        {
            return null;
        }

        // The restarts and the failure of an earlier attempt say nothing about this one.
        if (step.IsCheck && (Readiness.IsHealthy(state, job) || state.Restarts.Any(restart => restart.Unit == job.Name)))
        {
            return null;
        }

        return FirstOf(
            from id in PlacesOf(job, step.Machine)
            where job.Version.On(id ?? "") == step.To && !_restarts.AreAllowed(job, id, IsNew(step)) && !HasFinished(job, id)
            let failure = Readiness.FindFailure(state, job, id) ?? FindBrokenRoute(step, job, id)
            select Describe(ReasonCode.UnitFailed, job, id, WithFirewall(job, id, failure)));
    }

    /// <summary>Visitors may wait for the old version. A new service gets the whole timeout, in which its database can start.</summary>
    private string? FindBrokenRoute(DeployStep step, Job job, string? machineId) =>
        ReplacesRunning(step) && state.StateOf(job, machineId) is { TroubleCode: TroubleCode.RouteBroken } broken ? broken.Trouble : null;

    /// <summary>The earlier result of a job says nothing about a step that does not run it.</summary>
    private Job? FindJob(DeployStep step)
    {
        var job = state.Jobs.GetValueOrDefault(step.Unit);
        bool isPassedOver = step.Target == TargetState.Loaded && job is { Application.IsJob: true, TargetState: TargetState.Launched };
        return isPassedOver ? job! with { TargetState = TargetState.Loaded } : job;
    }

    private bool IsSkipped(DeployStep step)
    {
        if (deployment.IsRestoring && (step.RunsOnce || step.IsCheck || _changes.IsKept(step)))
        {
            return true;
        }

        if (step.Machine is not { } machineId)
        {
            return false;
        }

        // A machine that has shut down needs no new version. A lost one counts, because the new version may have harmed it.
        if (!state.Machines.ContainsKey(machineId))
        {
            return deployment.IsRestoring || !state.Lost.Contains(machineId);
        }

        return _board.Value.UnitsOn(machineId).All(job => job.Name != step.Unit);
    }

    /// <summary>
    /// The new version must be healthy. The old version must be healthy only if it was before, and must otherwise be loaded.
    /// </summary>
    private OperationReason? FindOwnTrouble(DeployStep step)
    {
        if (FindJob(step) is not { } job)
        {
            bool isStopping = deployment.IsRestoring && state.HoldersOf(step.Unit).Any(state.HasAgent);
            return isStopping ? new(ReasonCode.NotHealthy, $"{step.Unit} is still stopping") : null;
        }

        if (step.FromTarget is not null && job.TargetState == TargetState.Loaded && IsStopping(job))
        {
            return new(ReasonCode.NotHealthy, $"{step.Unit} is still stopping");
        }

        bool wasHealthy = step.Healthy.Contains(step.Unit) && !step.IsExcused && !IsLost(step.Unit);
        if (!deployment.IsRestoring && !step.IsExcused)
        {
            // An instance for which no machine fits cannot show its health. It is excused if another instance tests the file.
            bool isExcused = !wasHealthy && HasNoPlace(job) && (step.From is null ? ReturnsBesideOthers(job) : IsTestedByOthers(step));
            return isExcused ? null : FindTrouble(job, step.Machine);
        }

        // The last step of a global unit is undone first, and changes no machine.
        if (HasNoPlace(job) || (job.IsGlobal && step.Machine is null))
        {
            return null;
        }

        string? machineId = step.Machine ?? job.TargetMachine;
        bool isArriving = (machineId is null || state.HasAgent(machineId)) && state.StateOf(job, machineId) is null;
        return wasHealthy || isArriving ? FindTrouble(job, step.Machine) : null;
    }

    /// <summary>The units that were displaced, stopped with the step's unit or are tied to it must recover.</summary>
    private OperationReason? FindOthersTrouble(DeployStep step)
    {
        // The followers of a renamed unit recover only by their own steps.
        if (step.Renames is not null && !deployment.IsRestoring)
        {
            return null;
        }

        string? machineId = step.Machine ?? state.Jobs.GetValueOrDefault(step.Unit)?.TargetMachine;
        return FirstOf(
            from name in step.Healthy
            where name != step.Unit && state.Jobs.ContainsKey(name) && !AwaitsRestore(name) && !AwaitsRemoval(name) && !IsLost(name)
            where !KeepsCommand(name)
            let job = state.Jobs[name]
            where !Readiness.IsLeftBehind(state, Instance.Of(job, machineId)) && !(deployment.IsRestoring && HasNoPlace(job))
            select FindTrouble(job, machineId));
    }

    /// <summary>True if the restore leaves a command with its new file, and so with its failure.</summary>
    private bool KeepsCommand(string unit) => deployment.IsRestoring
        && deployment.Plan.Steps.Any(step => step.Unit == unit && step.RunsOnce && _changes.IsKept(step));

    /// <summary>True if the deployment prunes the unit. It need not work with the new files, as a timer does not with a job.</summary>
    private bool AwaitsRemoval(string unit) => !deployment.IsRestoring && deployment.Plan.Removals.Any(removal => removal.Unit == unit);

    /// <summary>True if a later step of the restore takes the unit's new file away. That file need not work with old versions.</summary>
    private bool AwaitsRestore(string unit) => deployment.IsRestoring
        && deployment.Plan.Steps.Take(deployment.Progress.Applied).Any(step => step.Unit == unit && _changes.Changes(step));

    /// <summary>A loaded service that is active does not count, because its trigger may have started it again.</summary>
    private bool IsStopping(Job job) => job.TargetMachine is { } id && state.HasAgent(id)
        && (job.LaunchedOn == id || state.StateOf(job, id)?.State.Activity == Activity.Deactivating);

    private bool HasNoPlace(Job job) => job.TargetMachine is null && Schedule.HasNoPlace(job, state, _board.Value);

    private bool IsLost(string unit) => deployment.IsRestoring && _lost.Affect(unit);

    /// <summary>A rollback must not fail for lack of room for one further instance.</summary>
    private bool ReturnsBesideOthers(Job job) =>
        deployment.Plan.Undoes is not null && state.Jobs.Values.Any(one => one.Service == job.Service && one.TargetMachine is not null);

    private bool IsTestedByOthers(DeployStep step) => deployment.Plan.Steps
        .Where(other => other.To == step.To && Instance.ServiceOf(other.Unit) == Instance.ServiceOf(step.Unit))
        .Any(other => state.Jobs.GetValueOrDefault(other.Unit) is { TargetMachine: not null });

    /// <summary>A unit that waits for a stopped one cannot be tested, just like that one. It only has to be loaded.</summary>
    private OperationReason? FindTrouble(Job job, string? only) => FirstOf(
        from id in PlacesOf(job, only)
        where !Readiness.WaitsForStoppedUnit(state, job, id) && !HasFinished(job, id)
        let trouble = ExplainMisfit(job) ?? Readiness.FindTrouble(state, job, id)
        select Describe(ReasonCode.NotHealthy, job, id, WithFirewall(job, id, trouble)));

    /// <inheritdoc cref="ExplainMisfit"/>
    private string? WithFirewall(Job job, string? machineId, string? trouble)
    {
        var blocked =
            state.Machines.GetValueOrDefault(machineId ?? "")?.Vitals.BlockedConnections.FirstOrDefault(one => one.Unit == job.Name);
        return trouble is null || blocked is null ? trouble : $"{trouble}, and {blocked.Text}";
    }

    /// <summary>A restore removes a new unit, so <c>fleetctl why</c> could not tell this afterwards.</summary>
    private string? ExplainMisfit(Job job) =>
        job.NeedsMachine && HasNoPlace(job) ? $"has no machine: {Schedule.WhyNowhere(job, state, _board.Value)}" : null;

    /// <summary>Returns the machines of a unit. The only item is null if it has none.</summary>
    /// <param name="only">Selects one machine of a global unit.</param>
    private IEnumerable<string?> PlacesOf(Job job, string? only)
    {
        if (!job.IsGlobal)
        {
            return [job.TargetMachine];
        }

        return only is null ? _board.Value.MachinesOf(job).DefaultIfEmpty() : [only];
    }

    private static OperationReason? Describe(string code, Job job, string? machineId, string? trouble) =>
        trouble is null ? null : new(code, $"{Instance.Of(job, machineId)} {trouble}", job.Name, machineId);

    private static T? FirstOf<T>(IEnumerable<T?> reasons) => reasons.FirstOrDefault(reason => reason is not null);
}
