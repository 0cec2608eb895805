using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Hands the data of a renamed unit over, so that it never has two writers. The old unit is unloaded, and the new one is created when no
/// machine has the old one any more. A restore destroys the new unit, and loads the old one when no machine has the new one. The old unit
/// stays in the registry until the removals, and <see cref="ClusterState.Handovers"/> keeps both on one machine.
/// </summary>
internal sealed class Handover(Deployment deployment, ClusterState state)
{
    /// <summary>Returns what must happen before the batch creates or destroys its units, or null.</summary>
    public RolloutAction? BeforeChanges() => FindFirst((step, old) => deployment.IsRestoring ? WaitForMachine(old) : Unload(step, old));

    /// <summary>Returns what must happen after that, or null.</summary>
    public RolloutAction? AfterChanges() => deployment.IsRestoring ? FindFirst(BringBack) : null;

    private static RolloutAction.Wait WaitBecause(string reason) => new(new OperationReason(ReasonCode.NotHealthy, reason));

    private RolloutAction? FindFirst(Func<DeployStep, RenamedUnit, RolloutAction?> decide) => deployment.Batch
        .Where(step => step.Renames is not null).Select(step => decide(step, step.Renames!)).FirstOrDefault(action => action is not null);

    private RolloutAction? Unload(DeployStep step, RenamedUnit old)
    {
        if (WaitForMachine(old) is { } wait)
        {
            return wait;
        }

        var job = state.Jobs.GetValueOrDefault(old.Unit);
        if (job?.TargetMachine is { } machineId && old.Machine is not null && machineId != old.Machine)
        {
            var moved = new OperationReason(ReasonCode.Conflict, $"{old.Unit} has moved before {step.Unit} could take over its data");
            return new RolloutAction.Advance(deployment.Progress.Fail(moved));
        }

        return job is { TargetState: not TargetState.Inactive }
            ? new RolloutAction.SetTarget(old.Unit, job.TargetState, TargetState.Inactive)
            : WaitForStop(old.Unit);
    }

    private RolloutAction? BringBack(DeployStep step, RenamedUnit old)
    {
        if (old.Target == TargetState.Inactive || !state.Jobs.TryGetValue(old.Unit, out var job))
        {
            return null;
        }

        if (job.TargetState == TargetState.Inactive)
        {
            RolloutAction load = new RolloutAction.SetTarget(old.Unit, TargetState.Inactive, old.Target);
            return WaitForStop(step.Unit) ?? load;
        }

        // After the deployment, the unit could get another machine.
        return job.TargetMachine is null && old.Machine is not null ? WaitBecause($"{old.Unit} is not back on its machine") : null;
    }

    /// <summary>A machine that does not answer may still run either unit, even if its states have expired.</summary>
    private RolloutAction? WaitForMachine(RenamedUnit old)
    {
        if (old.Machine is not { } id || state.HasAgent(id))
        {
            return null;
        }

        string reason = $"Machine({id}) has the data of {old.Unit}, and does not answer";
        return deployment.Progress.IsAborted && !state.Machines.ContainsKey(id)
            ? new RolloutAction.Advance(deployment.Progress.Fail(new(ReasonCode.MachineLost, reason)))
            : WaitBecause(reason);
    }

    private RolloutAction.Wait? WaitForStop(string unit)
    {
        bool isPlaced = state.Jobs.GetValueOrDefault(unit)?.TargetMachine is not null;
        return isPlaced || state.HoldersOf(unit).Any() ? WaitBecause($"{unit} is still stopping") : null;
    }
}
