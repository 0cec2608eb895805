using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Moves;

/// <summary>
/// Decides when a proposed move may stop its units: its extra instance is healthy, and its new machine has the downloads and secrets.
/// That takes time, so the plan is checked again in each pass. A proposal that is out of date is dropped, and its operation makes another.
/// </summary>
internal static class MoveAdmission
{
    /// <summary>Returns the first record of a planned move. It is a proposal only if there is something to wait for.</summary>
    public static Move Propose(Move planned, ClusterState state, string attempt)
    {
        var move = MoveSurge.AddTo(planned with { Attempt = attempt }, state);
        return move with { IsProposed = move.Extra is not null || PreparationsOf(move, state).Any() };
    }

    /// <summary>A drain loses nothing with a unit that its old machine could not load either.</summary>
    public static IEnumerable<Preparation> PreparationsOf(Move move, ClusterState state) => move.Units
        .Select(state.Jobs.GetValueOrDefault).OfType<Job>()
        .Where(_ => !MoveStages.DrainsPreview(move, state))
        .Where(job => move.Failure is null && (move.IsRepair || state.HoldersOf(job.Name).Any() || !move.IsProposed))
        .Select(job => PreparationRule.Of(job, move.To, state, "move", $"{move.Attempt}")).OfType<Preparation>();

    public static WaitReason? FindMissing(Move move, ClusterState state) =>
        PreparationRule.FindMissing(PreparationsOf(move, state), state) ?? MoveSurge.FindMissing(move, state);

    /// <inheritdoc cref="MoveStages.Next"/>
    public static Move? Next(Move move, ClusterState state, StageTimes times)
    {
        var planner = new MovePlanner(state);
        var group = planner.Board.GroupsOn(move.From).FirstOrDefault(jobs => jobs.Select(job => job.Name).SequenceEqual(move.Units));
        bool isEnded = move.IsDrain && state.Drains.GetValueOrDefault(move.From) is not { Failure: null };
        if (isEnded || group.IsDefault || Conflicts.FindHolder(move.Units, state) is not null || planner.WhyFixed(group) is not null)
        {
            return null;
        }

        // An extra instance that was given up has yet to free its place.
        if (move.Warning is not null && MoveSurge.FindLeftover(state) is not null)
        {
            return move;
        }

        if (planner.Choose(group, machine => machine.Id == move.To) is null)
        {
            return move.Extra is null ? null : MakeWayForExtra(move, planner.Choose(group, _ => true)?.Id, state);
        }

        var limits = move.Limits ?? StopLimits.Default;
        if (!MoveSurge.IsDemanded(move, state) && MoveSurge.FindMissing(move, state) is { } lack)
        {
            return times.InStage < ExtraCopy.TimeoutOf(lack, limits) ? move : MoveSurge.Without(move, lack.Reason.Text, state);
        }

        if (FindMissing(move, state) is { } missing)
        {
            // Nobody waits for a repair, and it must not keep other moves waiting.
            if (missing.IsFinal || (move.IsRepair && missing.HasFailed))
            {
                return MoveStages.StayOn(move, move.From, missing.Reason);
            }

            return times.InStage < limits.Timeout ? move : MoveStages.StayOn(move, move.From, missing.Reason.After(limits.Timeout));
        }

        if (move.Extra is not null && times.Healthy < Readiness.Observation(group, Readiness.Settling, limits.Timeout))
        {
            return move;
        }

        var healthy = move.IsRepair ? move.Healthy : planner.Apply(group, move.From, move.To, limits).Healthy;
        return MoveStages.WhyNot(move, state, new(state)) is null ? move with { IsProposed = false, Healthy = healthy } : null;
    }

    private static Move MakeWayForExtra(Move move, string? otherMachine, ClusterState state)
    {
        if (otherMachine is not null)
        {
            return move with { To = otherMachine };
        }

        string full = $"no machine fits {move.Units[0]} beside the extra instance {move.Extra}";
        return MoveSurge.IsDemanded(move, state)
            ? MoveStages.StayOn(move, move.From, new(ReasonCode.NoMachine, $"{full}: drain without --surge"))
            : MoveSurge.Without(move, full, state);
    }
}
