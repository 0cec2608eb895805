using Coreutil.Core.Tasks;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Writes the decisions of <see cref="OperationStages"/> and <see cref="RestartStages"/>, and enforces their timeouts.</summary>
internal sealed class StepRunner(IRegistry registry, EtcdSurvey? etcd)
{
    private const int Writers = 16;

    public void Continue(OperationPass pass, GateState gate)
    {
        foreach (var restart in pass.State.Restarts)
        {
            pass.IsBusy = true;
            ContinueRestart(restart, pass);
        }

        var snapshot = pass.Index.Snapshot;
        var releases = snapshot.Drained.Select(id => RebootOperation.Release(id, snapshot, pass.State));
        foreach (var release in releases.OfType<OperationAction.ChangeDrain>())
        {
            pass.IsBusy = true;
            if (pass.Measure($"release {release.Machine}", release.Present!) >= release.MustHoldFor)
            {
                pass.Add(cancel => CarryOutAsync(release, cancel));
            }
        }

        foreach (var operation in snapshot.Operations.Values.Where(one => one.IsOpen).OrderBy(one => one.Time))
        {
            pass.IsBusy = true;
            var members = operation.Request.Kind == OperationKind.Reboot ? etcd?.Peek() : null;
            var next = OperationStages.Next(operation, snapshot, pass.State, members, gate);
            if (next.Preparation is { } preparation)
            {
                pass.Preparations.Add(preparation);
            }

            if (ApplyTimes(next, operation, pass) is { } action)
            {
                pass.Add(cancel => CarryOutAsync(action, cancel));
            }
        }
    }

    /// <summary>Returns the action, a failure if it takes too long, or null if there is nothing to do yet.</summary>
    private static OperationAction? ApplyTimes(OperationAction action, Operation operation, OperationPass pass)
    {
        var drain = (action as OperationAction.ChangeDrain)?.Present;
        var stage = (operation.Revision, action.GetType(), (action as OperationAction.Wait)?.Timeout, drain?.Reboot?.Stage);
        var inStage = pass.Measure($"operation {operation.Id}", stage);
        return action switch
        {
            OperationAction.Wait { Otherwise: { } next } wait when inStage >= wait.Timeout => new OperationAction.Advance(next),
            OperationAction.Wait { Timeout.Ticks: 0 } wait => OperationStages.Halt(operation, wait.Reason),
            OperationAction.Wait { Timeout: { } timeout } wait when inStage >= timeout =>
                OperationStages.Halt(operation, wait.Reason.After(timeout)),
            OperationAction.Wait => null,
            OperationAction.Advance advance when inStage < advance.MustHoldFor => null,
            OperationAction.ChangeDrain change when inStage < change.MustHoldFor => null,
            _ => action,
        };
    }

    private void ContinueRestart(Restart restart, OperationPass pass)
    {
        bool isHealthy = RestartStages.FindTrouble(restart, pass.State) is null;
        var stage = (restart.Id, restart.Stage, RestartStages.IsInFirstStart(restart, pass.State));
        var times = pass.MeasureStage($"restart {restart.Name}", stage, isHealthy);
        var next = RestartStages.Next(restart, pass.State, times);
        if (ReferenceEquals(next, restart))
        {
            return;
        }

        pass.Add(async cancel =>
        {
            if (next.Stage == RestartStage.Starting)
            {
                await ForgetRunAsync(pass.State.Jobs[restart.Unit], cancel);
            }

            return await registry.ChangeRestartAsync(restart, next, cancel);
        });
    }

    private Task<ulong> CarryOutAsync(OperationAction action, CancellationToken cancel) => action switch
    {
        OperationAction.Advance advance => AdvanceAsync(advance, cancel),
        OperationAction.BeginRestart begin => registry.ChangeRestartAsync(begin.Present, begin.Restart, cancel),
        OperationAction.BeginMove begin => registry.ChangeMoveAsync(null, begin.Move, cancel),
        OperationAction.ChangeDrain change => ChangeDrainAsync(change, cancel),
        OperationAction.Relaunch relaunch => RelaunchAsync(relaunch, cancel),
        OperationAction.ChangeUnits change => ChangeUnitsAsync(change, cancel),
        _ => throw new InvalidOperationException("unknown action"),
    };

    private async Task<ulong> AdvanceAsync(OperationAction.Advance advance, CancellationToken cancel)
    {
        if (advance.Recovered is { } machineId)
        {
            await registry.Gate.ForgetAsync([machineId], cancel);
        }

        return await registry.ChangeOperationAsync(advance.Next, cancel);
    }

    private async Task<ulong> ChangeDrainAsync(OperationAction.ChangeDrain change, CancellationToken cancel)
    {
        if (change.Measure is { } measure)
        {
            await registry.Gate.WriteAsync(change.Machine, measure(), cancel);
        }

        return await registry.ChangeDrainAsync(change.Machine, change.Present, change.Wanted, cancel);
    }

    private async Task<ulong> RelaunchAsync(OperationAction.Relaunch relaunch, CancellationToken cancel)
    {
        await ForgetRunAsync(relaunch.Job, cancel);
        await LaunchAsync(relaunch.Job.Name, cancel);
        return await registry.ChangeOperationAsync(relaunch.Next, cancel);
    }

    private async Task<ulong> ChangeUnitsAsync(OperationAction.ChangeUnits change, CancellationToken cancel)
    {
        // The instances that are down come first, also if this engine ends in between.
        foreach (string name in change.Destroyed)
        {
            await registry.DestroyJobAsync(name, cancel);
        }

        // The scheduler prefers the earlier of two jobs, so the numbers keep their order.
        foreach (var (name, file) in change.Created)
        {
            await UserOrder.InheritAsync(name, registry, registry.Snapshot, cancel);
            await registry.ChangeFileAsync(name, present: null, file, cancel);
        }

        await Waiting.EachAsync(change.Launched, Writers, name => LaunchAsync(name, cancel));
        return await registry.ChangeOperationAsync(change.Next, cancel);
    }

    /// <summary>A user has asked for this start, so it ends an earlier stop.</summary>
    private Task LaunchAsync(string name, CancellationToken cancel) =>
        new UserOrder(Unit: null, TargetState.Launched).WriteAsync(name, registry, registry.Snapshot, cancel);

    /// <summary>A job runs again only because its run is removed here, while it is stopped.</summary>
    private async Task ForgetRunAsync(Job job, CancellationToken cancel)
    {
        if (job.OnlyRun is { } run)
        {
            await registry.ChangeRunsAsync(job.Name, found => found.Last?.IsSame(run) == true ? RunRecord.Empty : found, cancel);
        }
    }
}
