using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Requests;

/// <summary>Describes the moves of drains and rebalances: the present one, the planned ones, and what they wait for.</summary>
internal static class MoveReports
{
    public const int MaxListedMoves = 1000;

    public static MoveReport Of(ClusterState state)
    {
        var halted = HaltedDrain.Among(state.Drains);
        return new([.. state.Drains.Keys], Planned: [], Stays: [], state.Move, Drains.WhyNoNextMove(state), Halted: halted);
    }

    /// <summary>Returns the report of a rebalance with these moves.</summary>
    public static MoveReport OfRebalance(ClusterState state, ImmutableArray<Move> planned)
    {
        var report = Of(state) with { Planned = planned };
        if (state.Move is not null || planned is not [var first, ..])
        {
            return report;
        }

        string? holder = Conflicts.FindHolder(first.Units, state)?.ToString();
        return report with { Waiting = holder ?? MoveStages.WhyNot(first, state, new(state)) };
    }

    /// <summary>Returns the report as if these machines were drained, with at most this many of their moves.</summary>
    public static MoveReport OfDrain(ClusterState state, string[] machineIds, int most, StopLimits limits)
    {
        // The next attempt begins a halted drain anew.
        var running = state.Drains.Where(drain => drain.Value.Failure is null).Select(drain => drain.Key);
        var imagined = machineIds.Except(running).Select(id => KeyValuePair.Create(id, new Drain(limits)));
        var drained = state with { Drains = state.Drains.SetItems(imagined) };
        var (moves, stays) = Drains.Plan(drained);
        return Of(state) with
        {
            Planned = [.. moves.Where(move => machineIds.Contains(move.From)).Take(most)],
            Stays = [.. stays.Where(stay => machineIds.Contains(state.Jobs[stay.Unit].TargetMachine))],
            Waiting = Drains.WhyNoNextMove(drained),
            Stopping = Drains.FindStopping(state, machineIds) ?? MoveSurge.FindLeftover(state),
        };
    }
}
