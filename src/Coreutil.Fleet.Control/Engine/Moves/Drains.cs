using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Moves;

/// <summary>A unit that a drain cannot move.</summary>
/// <param name="IsMeant">The unit's own settings keep it there, or it is a preview's. So the drain succeeds without it.</param>
/// <param name="IsBusy">Only a running command keeps it there, so it moves when that has ended.</param>
public sealed record Stay(string Unit, string Reason, bool IsMeant, bool IsBusy = false);

/// <summary>Decides which units leave the drained machines, and in which order.</summary>
public static class Drains
{
    /// <summary>Returns the moves that empty the drained machines, and what stays. Units that are down go first, previews last.</summary>
    public static (ImmutableArray<Move> Moves, ImmutableArray<Stay> Stays) Plan(ClusterState state) => Plan(state, new(state));

    /// <summary>
    /// Returns the move that may begin now. If there is none, it says by machine why <see cref="StopRule"/> holds the drain back.
    /// </summary>
    public static (Move? Move, ImmutableSortedDictionary<string, string> Held) Next(ClusterState state)
    {
        var held = RegistrySnapshot.Sorted<string>();
        if (state.Drains.IsEmpty || state.Move is not null || state.IsSettling)
        {
            return (null, held);
        }

        var rule = new StopRule(state);
        foreach (var move in Plan(state, rule).Moves.Where(one => Conflicts.FindHolder(one.Units, state) is null))
        {
            if (MoveStages.WhyNot(move, state, rule) is not { } reason)
            {
                return (move, held.Clear());
            }

            held = held.ContainsKey(move.From) ? held : held.Add(move.From, reason);
        }

        return (null, held);
    }

    /// <summary>
    /// Returns a unit that no longer belongs on one of these machines and has not stopped there yet, or null. No move covers such a unit.
    /// </summary>
    public static string? FindStopping(ClusterState state, IEnumerable<string> machineIds)
    {
        var board = new Board(state);
        var present = machineIds.Where(state.Machines.ContainsKey).ToHashSet(StringComparer.Ordinal);
        var states = state.States.Values.SelectMany(copies => copies.Values).Where(copy => present.Contains(copy.MachineId));
        return states.FirstOrDefault(copy => board.UnitsOn(copy.MachineId).All(job => job.Name != copy.UnitName))?.UnitName;
    }

    /// <summary>The reason why no other move begins at present.</summary>
    public static string? WhyNoNextMove(ClusterState state)
    {
        if (state.Move is { } move)
        {
            return MoveStages.WhyOpen(move, state);
        }

        var planned = state.Deployments.IsEmpty ? [] : Plan(state).Moves;
        var holder = planned.Select(one => Conflicts.FindHolder(one.Units, state)).FirstOrDefault(found => found is not null);
        return holder?.ToString() ?? Next(state).Held.Values.FirstOrDefault();
    }

    /// <summary>Returns the part that the drain of its machine plays for a unit, or null.</summary>
    public static string? Explain(ClusterState state, Job job)
    {
        if (job.TargetMachine is not { } machineId || !state.Drains.ContainsKey(machineId) || state.Move?.Units.Contains(job.Name) == true)
        {
            return null;
        }

        if (Plan(state).Stays.FirstOrDefault(stay => stay.Unit == job.Name) is { } stay)
        {
            return $"the machine is drained, but {stay.Reason}";
        }

        const string Waits = "the machine is drained, and the unit waits for its turn";
        return WhyNoNextMove(state) is { } reason ? $"{Waits} because {reason}" : Waits;
    }

    private static (ImmutableArray<Move> Moves, ImmutableArray<Stay> Stays) Plan(ClusterState state, StopRule rule)
    {
        var planner = new MovePlanner(state);
        var moves = ImmutableArray.CreateBuilder<Move>();
        var stays = ImmutableArray.CreateBuilder<Stay>();
        var groups = state.Drains.Keys.SelectMany(id => planner.Board.GroupsOn(id).Select(group => (From: id, Group: group)))
            .OrderBy(place => place.Group.All(state.IsOfPreview))
            .ThenBy(place => place.Group.Any(job => Readiness.IsHealthy(state, job)))
            .ThenBy(place => place.Group.Any(job => Primaries.Is(state, new(job.Name))));
        foreach (var (from, group) in groups)
        {
            var drain = state.Drains[from];
            var stops = MovePlanner.StopsOf(group.Select(job => job.Name), from, state, rule);
            string? fixture = planner.WhyFixed(group);
            string? lasting = fixture ?? WhyStuck(state, from);
            string? command = lasting is null ? planner.WhyBusy(group) : null;
            bool isOfPreview = group.All(state.IsOfPreview);
            string? hindrance = lasting ?? command ?? (isOfPreview
                ? Conflicts.FindHolder(group.Select(job => job.Name), state)?.ToString()
                : rule.WhyNever(stops, drain.Limits.MaxUnavailable));
            if (hindrance is null && planner.Choose(group, _ => true) is { } to)
            {
                moves.Add(planner.Apply(group, from, to.Id, drain.Limits));
            }
            else
            {
                string reason = hindrance ?? "no other machine fits";
                var (isMeant, isBusy) = (fixture is not null || isOfPreview, command is not null && !isOfPreview);
                stays.AddRange(group.Select(job => new Stay(job.Name, reason, isMeant, isBusy)));
            }
        }

        return (moves.ToImmutable(), stays.ToImmutable());
    }

    private static string? WhyStuck(ClusterState state, string machineId)
    {
        if (state.Drains[machineId].Failure is { } failure)
        {
            return $"the drain has stopped, because {failure}";
        }

        return state.HasAgent(machineId) ? null : "its machine does not answer";
    }
}
