using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Writes the decisions of <see cref="Rollout"/>, and enforces the timeout of a deployment.</summary>
internal sealed class DeploymentRunner(IRegistry registry, TimeProvider time, ILogger log)
{
    private const int Writers = 16;

    public void Continue(OperationPass pass)
    {
        if (Surge.RemoveLeftover(pass.State, pass.Index.Extras, [.. RestartSurge.FindUsed(pass.Index.Snapshot)]) is { } leftover)
        {
            pass.Add(cancel => ChangeExtraAsync(leftover, cancel));
        }

        // A stored registry may have a deployment that has begun beside one for which it has to wait.
        foreach (var deployment in pass.State.Deployments.Where(one => Conflicts.FindEarlier(one, pass.State) is null))
        {
            Continue(deployment, pass);
        }
    }

    private void Continue(Deployment deployment, OperationPass pass)
    {
        pass.IsBusy = true;
        if (deployment.Progress is { Phase: OperationPhase.Running, IsCommitted: false } progress
            && AppRecords.IsOvertaken(deployment.Plan, pass.Index.Snapshot))
        {
            var reason = OperationReason.Aborted with { Text = "a later command has changed its application" };
            pass.Add(cancel => AdvanceAsync(deployment, progress.Fail(reason), pass.State, cancel));
            return;
        }

        var rollout = new Rollout(deployment, pass.State);
        if (ApplyTimes(rollout.Next(), deployment, pass) is { } action)
        {
            pass.Add(cancel => CarryOutAsync(action, deployment, pass.State, cancel));
        }

        pass.Preparations.AddRange(rollout.Preparations);
    }

    /// <summary>Returns the action, a failure if it takes too long, or null if there is nothing to do yet.</summary>
    private static RolloutAction? ApplyTimes(RolloutAction action, Deployment deployment, OperationPass pass)
    {
        var timeout = FindOwnTimeout(action, deployment, pass.State) ?? deployment.Plan.Pace.Timeout;
        bool isWaitingForMove = action is RolloutAction.WaitForMove;
        bool isDraining = IsDraining(deployment, pass.State);

        // Removals have no batches in the progress, so the timeout begins anew with each unit that goes.
        int remaining = deployment.Plan.Removals.Count(removal => pass.State.Jobs.ContainsKey(removal.Unit));

        // Nor have extra instances, whose time must not be spent on the downloads before them.
        var own = pass.Index.Extras.Select(name => pass.State.Jobs[name]).Where(job => job.Requirements.ExtraOf == deployment.Number);
        string extras = string.Join(' ', own.Select(job => job.Unit.Hash));
        var inStage = pass.Measure($"progress {deployment.Number}", (deployment.Progress, isWaitingForMove, isDraining, remaining, extras));
        bool isLate = inStage >= (isDraining ? timeout + ServiceSettings.LongestDrain : timeout) && !isWaitingForMove;
        var steady = pass.Measure($"action {deployment.Number}", action);
        return action switch
        {
            RolloutAction.Advance advance when steady < advance.After => null,
            RolloutAction.WaitForUnchanged wait when isLate =>
                new RolloutAction.Advance(deployment.Progress with { Phase = OperationPhase.Done, Error = TimeOut(wait) }),
            RolloutAction.Wait wait => isLate ? Fail(TimeOut(wait)) : null,
            RolloutAction.Change stuck when isLate => FailToWrite(stuck.Units[0].Unit),
            RolloutAction.SetTarget stuck when steady >= timeout => FailToWrite(stuck.Unit),
            RolloutAction.ChangeExtra stuck when steady >= timeout => FailToWrite(stuck.Unit),
            _ => action,
        };

        OperationReason TimeOut(RolloutAction.Wait wait) => wait.Reason.After(timeout);

        RolloutAction FailToWrite(string unit) => Fail(new(ReasonCode.RegistryError, $"{unit} cannot be written to the registry"));

        RolloutAction Fail(OperationReason reason) => new RolloutAction.Advance(deployment.Progress.Fail(reason));
    }

    /// <summary>Returns the <c>DeployTimeoutSec=</c> of the file whose start the deployment waits for, or null.</summary>
    private static TimeSpan? FindOwnTimeout(RolloutAction action, Deployment deployment, ClusterState state)
    {
        if (deployment.Plan.Pace.IsTimeoutGiven || action is not RolloutAction.Wait { Reason: { Code: ReasonCode.NotHealthy } reason })
        {
            return null;
        }

        var job = state.Jobs.GetValueOrDefault(reason.Unit ?? "");
        var step = deployment.Batch.FirstOrDefault(one => one.Unit == reason.Unit);
        if (job is null || (step is null && !job.IsExtra))
        {
            return null;
        }

        // A global unit gets its file on one machine after the other.
        var file = step is { Machine: not null } ? state.FindFile(step.FileOf(job)) : null;
        return (file is null ? job : job.With(file)).Requirements.DeployTimeout;
    }

    /// <summary>
    /// True while the stop of an old file waits for the requests of its unit, or of one that stops with it. That wait has its own limit,
    /// so the timeout of the deployment begins after it.
    /// </summary>
    private static bool IsDraining(Deployment deployment, ClusterState state)
    {
        if (deployment.Progress.IsCommitted)
        {
            return deployment.Plan.Removals.Any(removal => state.HoldersOf(removal.Unit).Any(id => WaitsToStop(removal.Unit, id)));
        }

        var waiting =
            from step in deployment.Batch
            from id in state.HoldersOf(step.Unit).Union(state.HoldersOf(step.Renames?.Unit ?? step.Unit))
            where !state.Jobs.TryGetValue(step.Unit, out var job) || state.StateOf(job, id) is null
            from unit in step.Healthy.Prepend(step.Unit)
            where WaitsToStop(unit, id)
            select unit;
        return waiting.Any();

        bool WaitsToStop(string unit, string machineId)
        {
            var published = state.States.GetValueOrDefault(unit)?.GetValueOrDefault(machineId);
            return published is { TroubleCode: TroubleCode.Stopping, Withdrawal: not null } && state.HasAgent(machineId);
        }
    }

    private Task<ulong> CarryOutAsync(
        RolloutAction action, Deployment deployment, ClusterState state, CancellationToken cancel) => action switch
        {
            RolloutAction.Advance advance => AdvanceAsync(deployment, advance.Progress, state, cancel),
            RolloutAction.CancelJob job => CancelJobAsync(job, cancel),
            RolloutAction.Change change => ChangeVersionsAsync(change, deployment, state, cancel),
            RolloutAction.ChangeExtra change => ChangeExtraAsync(change, cancel),
            RolloutAction.SetTarget change => SetTargetAsync(change, cancel),
            RolloutAction.Replan replan => registry.ReplanDeploymentAsync(deployment, replan.Steps, cancel),
            _ => throw new InvalidOperationException("unknown action"),
        };

    private async Task<ulong> AdvanceAsync(Deployment deployment, DeployProgress next, ClusterState state, CancellationToken cancel)
    {
        if (next is { Unit: not null, FailedAt: null })
        {
            next = next with { FailedAt = time.GetUtcNow() };
        }

        if (next.IsOver)
        {
            // This comes first, because no engine looks at a deployment that is over. After an abort in between, it is written again.
            await ConcludeAsync(deployment.Plan, next.Phase, state, cancel);
        }

        if (next.IsOver && deployment.Plan.MarksUnits)
        {
            await registry.SetOwnerAsync(deployment.Plan.FindUnmarked(state.Jobs.Values), app: null, cancel);
        }

        ulong index = await registry.AdvanceDeploymentAsync(deployment, next, cancel);
        if (index > 0 && next.Phase != deployment.Progress.Phase)
        {
            log.DeploymentChanged(deployment.Number, next.Phase, next.Failure ?? next.Error?.Text ?? "all units are healthy");
        }

        return index;
    }

    private async Task ConcludeAsync(DeployPlan plan, OperationPhase phase, ClusterState state, CancellationToken cancel)
    {
        // A deployment that only spreads the current value may end after another one has set the next.
        foreach (var secret in plan.AllSecrets.Where(change => change.From != change.To))
        {
            await registry.SetCurrentSecretAsync(phase == OperationPhase.Done ? secret.To : secret.From, cancel);
        }

        // After a halt, units may still have these values.
        foreach (var first in phase == OperationPhase.Halted ? [] : plan.NewSecrets ?? [])
        {
            if (phase == OperationPhase.Done)
            {
                await registry.SetCurrentSecretAsync(first, cancel);
            }
            else
            {
                await registry.RemoveSecretAsync(first.Name, cancel);
            }
        }

        foreach (var step in plan.Steps.Where(step => state.Jobs.ContainsKey(step.Unit)))
        {
            var job = state.Jobs[step.Unit];
            if (step.WasSticky && phase != OperationPhase.Restored)
            {
                bool hasLostSetting = phase == OperationPhase.Halted && !job.With(job.Unit).Requirements.IsSticky;
                await registry.ChangeUnitAsync(job.Name, unit => unit with { StickyFile = hasLostSetting ? job.Unit.Hash : null }, cancel);
            }

            if (job.Runs.Withdrawn is not null)
            {
                await registry.ChangeRunsAsync(job.Name, found => found with { Withdrawn = null }, cancel);
            }
        }
    }

    /// <summary>The mark and a machine's claim swap the same key, so exactly one of them wins.</summary>
    private async Task<ulong> CancelJobAsync(RolloutAction.CancelJob job, CancellationToken cancel)
    {
        string hash = job.OnceHash;
        await registry.ChangeRunsAsync(job.Unit, found => found.RunOf(hash) is null ? found with { Withdrawn = hash } : found, cancel);
        return 0;
    }

    /// <summary>
    /// Returns the last index if it creates several units, because the scheduler must see them together: a timer or socket would start
    /// without its service. Otherwise it returns 0, because the batch has claimed these units already.
    /// </summary>
    private async Task<ulong> ChangeVersionsAsync(
        RolloutAction.Change change, Deployment deployment, ClusterState state, CancellationToken cancel)
    {
        // The owner comes before the files, so that no machine takes their units for those of 'start'.
        var written = change.Units.Where(unit => unit.Next is not null && deployment.Plan.Secret is null).Select(unit => unit.Unit);
        var unowned = written.Where(unit => state.Jobs.GetValueOrDefault(unit)?.IsDeployed != true);
        await registry.SetOwnerAsync(unowned, deployment.Plan.App, cancel);
        var indexes = new ConcurrentQueue<ulong>();
        await Waiting.EachAsync(change.Units, Writers, async unit => indexes.Enqueue(await ChangeUnitAsync(unit, deployment, cancel)));
        return change.Units.Count(unit => unit.Present is null) > 1 ? indexes.Max() : 0;
    }

    /// <summary>The order of the writes keeps a command from running by accident, also if this engine ends between two of them.</summary>
    private async Task<ulong> ChangeUnitAsync(VersionChange change, Deployment deployment, CancellationToken cancel)
    {
        var (unit, present, next, firstTarget) = change;
        if (next is null && deployment.Progress.IsCommitted)
        {
            await registry.KeepRunsAsync(deployment.Number, unit, cancel);
        }

        if (present is null)
        {
            await registry.BeginRunsAsync(unit, change.Runs, cancel);
        }

        if (change.IsStopped)
        {
            await registry.SetTargetStateAsync(unit, firstTarget, cancel);
            await registry.MarkStoppedAsync(unit, cancel);
        }

        if (change.Switch == TargetState.Loaded)
        {
            await registry.SwapTargetStateAsync(unit, TargetState.Launched, TargetState.Loaded, cancel);
        }

        ulong index = present == next ? 0 : await registry.ChangeVersionAsync(unit, present, next, firstTarget, cancel);
        bool hasFile = present == next || index > 0;
        if (hasFile && change.Switch == TargetState.Launched)
        {
            await registry.SwapTargetStateAsync(unit, TargetState.Loaded, TargetState.Launched, cancel);
        }

        return index;
    }

    private async Task<ulong> SetTargetAsync(RolloutAction.SetTarget change, CancellationToken cancel)
    {
        await registry.SwapTargetStateAsync(change.Unit, change.Present, change.Next, cancel);
        return 0;
    }

    private Task<ulong> ChangeExtraAsync(RolloutAction.ChangeExtra change, CancellationToken cancel) =>
        registry.ChangeFileAsync(change.Unit, change.Present, change.Next, cancel);
}
