using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Begins one move of <see cref="Rebalancer"/> after the other. <see cref="MoveRunner"/> records their ends.</summary>
internal static class RebalanceOperation
{
    public static OperationAction Next(Operation operation, ClusterState state)
    {
        var limits = operation.Request.Limits;
        if (state.Move is { } move)
        {
            return new OperationAction.Wait(new(ReasonCode.Conflict, MoveStages.Describe(move, MoveStages.WhyOpen(move, state))));
        }

        if (operation.Finished.Length >= operation.Request.Count)
        {
            return OperationStages.Finish(operation);
        }

        string[] moved = [.. operation.Finished.Where(step => step.Action == StepAction.Move).SelectMany(step => step.Units)];
        var next = new Rebalancer(state, limits, moved).Plan(isNow: true).FirstOrDefault();
        next ??= new Rebalancer(state, limits, moved).Plan().FirstOrDefault();
        if (next is null)
        {
            return OperationStages.Finish(operation);
        }

        if (Conflicts.FindHolder(next.Units, state) is { } holder)
        {
            return new OperationAction.Wait(new(ReasonCode.Conflict, $"{holder}"), limits.Timeout);
        }

        if (MoveStages.WhyNot(next, state, new(state)) is { } obstacle)
        {
            return new OperationAction.Wait(new(ReasonCode.StopRefused, obstacle), limits.Timeout);
        }

        return new OperationAction.BeginMove(MoveAdmission.Propose(next with { Operation = operation.Id }, state, attempt: operation.Id));
    }
}
