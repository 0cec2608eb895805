using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>The next thing that the engine does for a deployment.</summary>
public abstract record RolloutAction
{
    private RolloutAction()
    {
    }

    public sealed record Change(ImmutableArray<VersionChange> Units) : RolloutAction;

    /// <summary>The deployment fails with this reason if it lasts until the timeout.</summary>
    public sealed record Wait(string Reason) : RolloutAction;

    /// <param name="After">The time for which this must have been the answer.</param>
    public sealed record Advance(DeployProgress Progress, TimeSpan After = default) : RolloutAction;
}

/// <param name="Present">Null: the unit is created with <paramref name="FirstTarget"/>.</param>
/// <param name="Next">Null: the unit is destroyed.</param>
public sealed record VersionChange(string Unit, JobVersion? Present, JobVersion? Next, TargetState FirstTarget);

/// <summary>
/// Decides how a deployment continues. The progress names a batch before any of its units is changed, so a new engine continues where the old one ended. A unit
/// stays on its machine, whose agent stops the old version before it starts the new one.
/// </summary>
public sealed class Rollout(Deployment deployment, ClusterState state)
{
    /// <summary>An agent may publish the end of a unit this much later.</summary>
    private static readonly TimeSpan _stateDelay = TimeSpan.FromSeconds(1);

    private readonly ImmutableArray<DeployStep> _steps = deployment.Plan.Steps;
    private readonly DeployProgress _progress = deployment.Progress;
    private readonly Lazy<Board> _board = new(() => new(state));

    private bool IsRestoring => _progress.Phase == DeployPhase.Restoring;

    private TimeSpan Wait => IsRestoring ? Readiness.Settling : deployment.Plan.Pace.Wait + _stateDelay;

    public RolloutAction Next()
    {
        var batch = _steps[Math.Min(_progress.Applied, _progress.Checked)..Math.Max(_progress.Applied, _progress.Checked)];
        if (!IsRestoring && FirstOf(_steps[.._progress.Applied].Select(FindFailure)) is { } failure)
        {
            return new RolloutAction.Advance(_progress.Fail(failure));
        }

        if (batch.IsEmpty)
        {
            return IsRestoring ? StepBack() : StepForward();
        }

        ImmutableArray<VersionChange> changes = [.. batch.DistinctBy(step => step.Unit).Select(FindChange).OfType<VersionChange>()];
        return changes.FirstOrDefault(change => change.Next?.Hashes.All(state.UnitHashes.Contains) == false) is { } lost
                ? new RolloutAction.Advance(_progress.Fail($"{lost.Unit} has no such file in the registry"))
            : !changes.IsEmpty ? new RolloutAction.Change(changes)
            : !IsRestoring && _progress.Created < _progress.Applied && batch.Any(step => step.From is null) ? new RolloutAction.Advance(_progress with { Created = _progress.Applied })
            : FirstOf(batch.Select(FindTrouble)) is { } trouble ? new RolloutAction.Wait(trouble)
            : new RolloutAction.Advance(_progress with { Checked = _progress.Applied }, batch.All(IsIdle) ? TimeSpan.Zero : Wait);
    }

    /// <summary>Returns the part that the deployment plays for a unit, or null.</summary>
    public string? Explain(string unit) => _steps.All(step => step.Unit != unit) ? null
        : $"deployment {deployment.Number} {(IsRestoring ? "restores" : "replaces")} it{(Next() is RolloutAction.Wait wait ? $", and waits because {wait.Reason}" : "")}";

    private RolloutAction StepForward()
    {
        // An instance that has passed may have become unhealthy since.
        if (FirstOf(_steps[.._progress.Applied].Select(FindTrouble)) is { } relapse)
        {
            return new RolloutAction.Wait(relapse);
        }

        if (_progress.Applied == _steps.Length)
        {
            return new RolloutAction.Advance(_progress with { Phase = DeployPhase.Done });
        }

        var batch = TakeBatch(_steps[_progress.Applied..]);
        if (FirstOf(batch.Select(step => JobOf(step) is { } job ? Readiness.WhyBusy(state, job, step.Machine ?? job.TargetMachine) : null)) is { } busy)
        {
            return new RolloutAction.Wait(busy);
        }

        string service = DeploySteps.ServiceOf(batch[0].Unit);
        string[] down =
        [
            .. state.Jobs.Values.Where(job => job.TargetState == TargetState.Launched && DeploySteps.ServiceOf(job.Name) == service)
                .SelectMany(job => PlacesOf(job, null).Select(id => Describe(job, id, Readiness.FindTrouble))).OfType<string>(),
        ];
        int spare = deployment.Plan.Pace.MaxUnavailable - down.Length;
        int count = batch.TakeWhile(step => !StopsHealthyUnit(step) || spare-- > 0).Count();
        return count > 0 ? new RolloutAction.Advance(_progress with { Applied = _progress.Applied + count })
            : new RolloutAction.Wait($"{down.FirstOrDefault()}, and --max-unavailable {deployment.Plan.Pace.MaxUnavailable} lets no other instance stop");
    }

    private RolloutAction.Advance StepBack() => new(_progress.Applied == 0
        ? _progress with { Phase = DeployPhase.Restored }
        : _progress with { Applied = _progress.Applied - TakeBatch([.. _steps[.._progress.Applied].Reverse()]).Length });

    /// <summary>New units begin together, because they may need each other. Units that do not run need no order.</summary>
    private DeployStep[] TakeBatch(ImmutableArray<DeployStep> open) => open[0] switch
    {
        var first when IsIdle(first) => [.. open.TakeWhile(IsIdle)],
        { From: null } => [.. open.TakeWhile(step => step.From is null)],
        var first =>
        [
            .. open.TakeWhile(step => DeploySteps.ServiceOf(step.Unit) == DeploySteps.ServiceOf(first.Unit) && (step.Machine is null) == (first.Machine is null))
                .Take(Math.Min(deployment.Plan.Pace.Batch, deployment.Plan.Pace.MaxUnavailable)),
        ],
    };

    private bool IsIdle(DeployStep step) => step.From is null ? step.Target == TargetState.Inactive : JobOf(step) is null or { TargetState: TargetState.Inactive };

    private bool StopsHealthyUnit(DeployStep step) =>
        JobOf(step) is { TargetState: not TargetState.Inactive } job && Readiness.FindTrouble(state, job, step.Machine ?? job.TargetMachine) is null;

    private Job? JobOf(DeployStep step) => state.Jobs.GetValueOrDefault(step.Unit);

    /// <summary>True if a user has replaced the unit since the plan was made.</summary>
    private static bool IsForeign(DeployStep step, Job job) => job.Version.On(step.Machine ?? "") is var hash && hash != step.From && hash != step.To;

    /// <summary>Returns the write that brings the step's unit in line with the progress. A unit that a user has destroyed or replaced is left alone.</summary>
    private VersionChange? FindChange(DeployStep step)
    {
        var job = JobOf(step);
        if ((IsRestoring && step.RunsOnce) || (job is null ? step.From is not null || _progress.Created == _progress.Applied : IsForeign(step, job)))
        {
            return null;
        }

        (DeployStep Step, string? Hash)[] own = [.. _steps.Select((one, index) => (Step: one, Hash: index < _progress.Applied ? one.To : one.From)).Where(one => one.Step.Unit == step.Unit)];
        var next = own[^1].Hash is not { } hash ? null
            : step.Machine is null && !IsRestoring ? JobVersion.Of(hash)
            : new(hash, (job?.Version.Exceptions ?? JobVersion.NoExceptions)
                .SetItems(own[..^1].Select(one => KeyValuePair.Create(one.Step.Machine ?? "", one.Hash ?? hash)))
                .Where(machine => machine.Value != hash).ToImmutableSortedDictionary(StringComparer.Ordinal));
        return next == job?.Version ? null : new(step.Unit, job?.Version, next, step.Target);
    }

    private string? FindFailure(DeployStep step) => JobOf(step) switch
    {
        null => null,
        var job when IsForeign(step, job) => $"{step.Unit} was replaced by somebody else",
        var job => FirstOf(PlacesOf(job, step.Machine).Where(id => job.Version.On(id ?? "") == step.To).Select(id => Describe(job, id, Readiness.FindFailure))),
    };

    /// <summary>
    /// The new version must be healthy, unless the unit already lacked a machine. The old version must be healthy only if it was before. Units that are tied to
    /// the step's unit must recover too.
    /// </summary>
    private string? FindTrouble(DeployStep step)
    {
        // A machine that has shut down needs no new version. A lost one counts, because the new version may have harmed it.
        bool isSkipped = (IsRestoring && step.RunsOnce) || (step.Machine is { } away && !state.Machines.ContainsKey(away) && (IsRestoring || !state.Lost.Contains(away)));
        bool isExcused = IsRestoring || (step.From is not null && JobOf(step) is { IsGlobal: false, TargetMachine: null });
        return FirstOf(
            from name in isExcused ? step.Healthy : step.Healthy.Prepend(step.Unit).Distinct()
            where state.Jobs.ContainsKey(name) && !isSkipped
            from id in PlacesOf(state.Jobs[name], step.Machine ?? JobOf(step)?.TargetMachine)
            select Describe(state.Jobs[name], id, Readiness.FindTrouble));
    }

    /// <summary>Returns the machines of a unit. The only item is null if it has none.</summary>
    private IEnumerable<string?> PlacesOf(Job job, string? only) => !job.IsGlobal ? [job.TargetMachine] : only is not null ? [only] : _board.Value.MachinesOf(job).DefaultIfEmpty();

    private string? Describe(Job job, string? machineId, Func<ClusterState, Job, string?, string?> find) =>
        find(state, job, machineId) is not { } trouble ? null
        : job.IsGlobal && machineId is not null ? $"{job.Name} on Machine({machineId}) {trouble}"
        : $"{job.Name} {trouble}";

    private static string? FirstOf(IEnumerable<string?> reasons) => reasons.FirstOrDefault(reason => reason is not null);
}
