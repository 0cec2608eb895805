using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Decides how a deployment continues. It keeps nothing between two calls, so a new engine continues where the old one ended.
/// <code>
/// Running ──all steps are healthy──▶ the removals ──▶ Done
///    └──a failure, the timeout or an abort──▶ Restoring ──all steps are undone──▶ Restored
///                                                 └──the timeout──▶ Halted
/// </code>
/// <para>
/// Three invariants hold in both directions. The steps before <c>Applied</c> have the new file, and the others the old one, except those
/// between <c>Applied</c> and <c>Checked</c>: they are the batch, whose files are being changed. The progress names a batch before any of
/// its units is touched, and only after <see cref="StopRule"/> has allowed it and its machines are prepared. A batch is always
/// next to <c>Applied</c>, so the engine first reorders the plan if other steps should go first.
/// </para>
/// <para>In this example w@3 breaks under its old file, and later the new file fails in w@2:</para>
/// <code>
/// steps         Applied  Checked
/// w@1 w@2 w@3   1        0        w@1 is the batch, and gets the new file
///               1        1        it has stayed healthy
/// w@1 w@3 w@2   1        1        w@3 is down, so it goes first
///               2        1, 2     it gets the new file, and stays healthy
///               3        2        w@2 gets the new file, and fails
///               3        3        Restoring
///               2        3, 2     w@2 is down, so it gets its old file first, and stays healthy
///               0        0        Restored, after w@3 and w@1 have followed in the same way
/// </code>
/// <para>
/// <c>Created</c> follows <c>Applied</c> when the new units of a batch exist. If one is missing after that, a user has destroyed it.
/// </para>
/// </summary>
public sealed class Rollout(Deployment deployment, ClusterState state)
{
    /// <summary>An agent may publish the end of a unit this much later.</summary>
    private static readonly TimeSpan _stateDelay = TimeSpan.FromSeconds(1);

    private readonly ImmutableArray<DeployStep> _steps = deployment.Plan.Steps;
    private readonly DeployProgress _progress = deployment.Progress;
    private readonly StepChanges _changes = new(deployment, state);
    private readonly StepHealth _health = new(deployment, state);
    private readonly Surge _surge = new(deployment, state);
    private readonly StepPreparations _preparations = new(deployment, state);
    private Preparation[] _awaited = [];

    /// <summary>What the machines must have for the answer of <see cref="Next"/>, and for the steps before.</summary>
    public IEnumerable<Preparation> Preparations => _awaited.Concat(_preparations.Stored);

    private ImmutableArray<DeployStep> Applied => _steps[.._progress.Applied];

    private ImmutableArray<DeployStep> Unapplied => _steps[_progress.Applied..];

    public RolloutAction Next()
    {
        if (_progress.IsCommitted)
        {
            return Removals.Next(deployment, state);
        }

        if (!deployment.IsRestoring && _health.FindConflict(Applied) is { } conflict)
        {
            return Fail(ReasonCode.Conflict, conflict);
        }

        if (!deployment.IsRestoring && (_health.FindFailure(Applied) ?? _surge.FindFailure()) is { } failure)
        {
            return new RolloutAction.Advance(_progress.Fail(failure));
        }

        if (!deployment.Batch.IsEmpty)
        {
            return ContinueBatch(deployment.Batch);
        }

        return deployment.IsRestoring ? StepBack() : StepForward();
    }

    /// <summary>Returns the part that the deployment plays for a unit, or null.</summary>
    public string? Explain(string unit)
    {
        if (state.Jobs.GetValueOrDefault(unit)?.Requirements.ExtraOf == deployment.Number)
        {
            return $"it is an extra instance, and deployment {deployment.Number} removes it at its end";
        }

        if (_steps.All(step => step.Unit != unit))
        {
            return null;
        }

        string part = $"deployment {deployment.Number} {(deployment.IsRestoring ? "restores" : "replaces")} it";
        return Next() is RolloutAction.Wait wait ? $"{part}, and waits because {wait.Reason.Text}" : part;
    }

    private RolloutAction ContinueBatch(ImmutableArray<DeployStep> batch)
    {
        var changes = _changes.Of(batch);
        if (changes.FirstOrDefault(change => change.Next?.Hashes.All(state.UnitFiles.ContainsKey) == false) is { } lost)
        {
            return Fail(ReasonCode.RegistryError, $"{lost.Unit} has no such file in the registry");
        }

        var handover = new Handover(deployment, state);
        if (handover.BeforeChanges() is { } before)
        {
            return before;
        }

        if (!changes.IsEmpty)
        {
            return new RolloutAction.Change(changes);
        }

        if (handover.AfterChanges() is { } after)
        {
            return after;
        }

        bool hasCreated = !deployment.IsRestoring && batch.Any(step => step.From is null);
        if (hasCreated && _progress.Created < _progress.Applied)
        {
            return new RolloutAction.Advance(_progress with { Created = _progress.Applied });
        }

        if (_health.FindTrouble(batch) is { } trouble)
        {
            return new RolloutAction.Wait(trouble);
        }

        var passed = _progress with { Checked = _progress.Applied };
        if (batch.All(_changes.IsIdle))
        {
            return new RolloutAction.Advance(passed);
        }

        var observation = ObservationOf([.. batch.Select(step => state.Jobs.GetValueOrDefault(step.Unit)).OfType<Job>()]);
        return EarlyRestarts.WithProof(new(passed, observation), _health.CountAllowedRestarts(batch));
    }

    private TimeSpan ObservationOf(Job[] jobs)
    {
        var pace = deployment.Plan.Pace;
        return deployment.IsRestoring ? Readiness.Settling : Readiness.Observation(jobs, pace.Wait, pace.Timeout) + _stateDelay;
    }

    private RolloutAction StepForward()
    {
        if (new Latecomers(deployment, state).FindWithOldFile() is { IsEmpty: false } late)
        {
            return Replan([.. Applied, .. Latecomers.Insert(late, Unapplied)]);
        }

        // An instance that has passed may have become unhealthy since.
        if (_health.FindTrouble(Applied) is { } relapse)
        {
            return new RolloutAction.Wait(relapse);
        }

        if (Unapplied.IsEmpty)
        {
            return WaitForRelease() ?? Finish();
        }

        if (state.Move is { } move && Claims.OfMove(move.Units, state).FindConflict(deployment.Plan.Reservation) is not null)
        {
            return new RolloutAction.WaitForMove(new(ReasonCode.Conflict, $"{string.Join(", ", move.Units)} is being moved"));
        }

        // Such an extra instance has the old file, which may not run beside the new one.
        var restarting = state.Jobs.Values.Where(job => job.Requirements.ExtraOf == ExtraCopy.OfRestart).Select(job => job.Service);
        if (restarting.FirstOrDefault(service => _steps.Any(step => Instance.ServiceOf(step.Unit) == service)) is { } busy)
        {
            return new RolloutAction.WaitForMove(new(ReasonCode.Conflict, $"{busy} is being restarted"));
        }

        // A missing file of the last step must not show only after a migration, or after other units have stopped.
        if (Applied.IsEmpty && WaitFor(_preparations.Of(_steps)) is { } unprepared)
        {
            return unprepared;
        }

        var next = new BatchChooser(deployment, state).Choose(Unapplied);
        var batch = next.Batch.Select(_health.WithPresentTarget);
        return Begin(next, [.. Applied, .. batch, .. next.Rest], _progress.Applied + next.Batch.Length);
    }

    /// <summary>The end of a deployment can move the units that were sticky, so it needs the same permission as a batch.</summary>
    private RolloutAction? WaitForRelease()
    {
        if (!_steps.Any(step => step.WasSticky))
        {
            return null;
        }

        var end = new StepForecast(state).End(_steps);
        if ((end.Loss ?? new StopRule(state).WhyNot(end.Stops, deployment.Plan.Pace.MaxUnavailable)) is { } obstacle)
        {
            return new RolloutAction.Wait(new(ReasonCode.StopRefused, $"without Sticky=true, {obstacle}"));
        }

        return WaitFor(_preparations.OfEnd());
    }

    private RolloutAction Finish()
    {
        var down = DeployResult.FindDown(DeployResult.UnchangedOf(deployment.Plan, state), state);
        var error = DeployResult.FindMissed(deployment.Plan, state) ?? DeployResult.FindIdleTrigger(deployment.Plan, state) ?? down?.Reason;
        bool mayRemove = error is null && deployment.Plan.Removals.Length > 0;
        var next = mayRemove ? _progress with { IsCommitted = true } : _progress with { Phase = OperationPhase.Done, Error = error };
        var end = _surge.End(next);
        return end is RolloutAction.Advance && down is { IsFinal: false } ? new RolloutAction.WaitForUnchanged(down.Reason) : end;
    }

    /// <summary>Returns null if the machines have all these files.</summary>
    private RolloutAction? WaitFor(Preparation[] preparations)
    {
        _awaited = [.. preparations, .. _awaited];
        if (PreparationRule.FindMissing(preparations, state) is not { Reason: var reason } missing)
        {
            return null;
        }

        return missing.IsFinal ? Fail(reason.Code, reason.Text) : new RolloutAction.Wait(reason);
    }

    private RolloutAction StepBack()
    {
        if (_changes.FindUnbegun(Applied) is { } job)
        {
            return new RolloutAction.CancelJob(job.Name, job.Application.OnceHash!);
        }

        // Instances that have got the new file in another way join the applied steps, so that they are restored too.
        if (new Latecomers(deployment, state).FindWithNewFile() is { IsEmpty: false } late)
        {
            int applied = _progress.Applied + late.Length;
            return Unapplied.Take(late.Length).SequenceEqual(late)
                ? new RolloutAction.Advance(_progress with { Applied = applied, Checked = applied })
                : Replan([.. Applied, .. late, .. Unapplied.Except(late)]);
        }

        if (_surge.RemoveRestored(Applied) is { } removal)
        {
            return removal;
        }

        if (!Applied.IsEmpty)
        {
            var next = new BatchChooser(deployment, state).Choose([.. Applied.Reverse()]);
            bool needsLostMachine = _progress.IsAborted && new LostMachines(state).HaveInstanceOf(Instance.ServiceOf(Applied[^1].Unit));
            if (next.Obstacle is { } obstacle && needsLostMachine)
            {
                return Fail(ReasonCode.MachineLost, obstacle);
            }

            return Begin(next, [.. next.Rest.Reverse(), .. next.Batch.Reverse(), .. Unapplied], _progress.Applied - next.Batch.Length);
        }

        return _surge.End(_progress with { Phase = OperationPhase.Restored });
    }

    /// <summary>Names the batch in the progress, after the plan has it in its place.</summary>
    private RolloutAction Begin(NextBatch next, ImmutableArray<DeployStep> steps, int applied)
    {
        if (next.Obstacle is { } obstacle)
        {
            return new RolloutAction.Wait(new(ReasonCode.StopRefused, obstacle));
        }

        if (!steps.SequenceEqual(_steps))
        {
            return Replan(steps);
        }

        return WaitFor(_preparations.Of(next.Batch))
            ?? _surge.Before(next.Batch, new(_progress with { Applied = applied }), ObservationOf);
    }

    private RolloutAction Replan(ImmutableArray<DeployStep> steps) =>
        OperationRules.WhyTooMany(steps.Length) is { } tooMany ? Fail(ReasonCode.Conflict, tooMany) : new RolloutAction.Replan(steps);

    private RolloutAction.Advance Fail(string code, string reason) => new(_progress.Fail(new(code, reason)));
}
