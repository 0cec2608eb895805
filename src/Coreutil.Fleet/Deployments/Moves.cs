using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>A unit that a drain cannot move.</summary>
/// <param name="IsMeant">The unit's own settings keep it there. False: it moves as soon as it can.</param>
public sealed record Stay(string Unit, string Reason, bool IsMeant);

/// <summary>
/// Plans the moves of drains and rebalances. A unit leaves only when another machine fits it. <see cref="Schedule"/> carries a move out like any other change
/// of the machine, so the unit starts only after its old machine has released it.
/// </summary>
public static class Moves
{
    /// <summary>Returns the moves that empty the drained machines, in their order, and the units that stay.</summary>
    public static (ImmutableArray<Move> Moves, ImmutableArray<Stay> Stays) Drain(ClusterState state)
    {
        var board = new Board(state);
        var (moves, stays) = (ImmutableArray.CreateBuilder<Move>(), ImmutableArray.CreateBuilder<Stay>());
        foreach (string from in state.Drained)
        {
            foreach (var group in board.GroupsOn(from))
            {
                string? fixture = WhyFixed(group);
                string? hindrance = fixture ?? (state.Machines.ContainsKey(from) ? WhyBusy(group, state) : "its machine does not answer");
                if (hindrance is null && board.Choose(Resources.Sum(group), machine => Fits(group, machine, state, board)) is { } to)
                {
                    moves.Add(Apply(group, from, to.Id, state, board));
                }
                else
                {
                    stays.AddRange(group.Select(job => new Stay(job.Name, hindrance ?? "no other machine fits", fixture is not null)));
                }
            }
        }

        return (moves.ToImmutable(), stays.ToImmutable());
    }

    /// <summary>Returns a unit that no longer belongs on one of these machines and has not stopped there yet, or null. No move covers such a unit.</summary>
    public static string? FindStopping(ClusterState state, IEnumerable<string> machineIds)
    {
        var board = new Board(state);
        var present = machineIds.Where(state.Machines.ContainsKey).ToHashSet(StringComparer.Ordinal);
        return state.States.FirstOrDefault(unit => unit.Value.Keys.Any(id => present.Contains(id) && board.UnitsOn(id).All(job => job.Name != unit.Key))).Key;
    }

    /// <summary>Returns the moves that even out the numbers of units. Each move lessens the difference between two machines, so the list ends.</summary>
    public static IEnumerable<Move> Rebalance(ClusterState state)
    {
        var board = new Board(state);
        while (Candidates().FirstOrDefault() is ({ } from, var group, { } to))
        {
            yield return Apply(group, from.Id, to.Id, state, board);
        }

        IEnumerable<(MachineState From, ImmutableArray<Job> Group, MachineState To)> Candidates() =>
            from source in board.ByLoad.Reverse()
            where !state.Drained.Contains(source.Id)
            from units in board.GroupsOn(source.Id).Reverse()
            where (WhyFixed(units) ?? WhyBusy(units, state)) is null && units.All(job => Readiness.IsHealthy(state, job))
            let needs = Resources.Sum(units)
            from target in board.ByLoad.TakeWhile(machine => board.UnitsOn(machine.Id).Length + units.Length < board.UnitsOn(source.Id).Length)
            where board.PressureOn(target, needs) <= Math.Max(1, board.PressureOn(source, default)) && Fits(units, target, state, board)
            select (source, units, target);
    }

    /// <summary>Returns why the move is not over, or null.</summary>
    public static string? WhyOpen(Move move, ClusterState state) =>
        !move.HasLeft ? $"{string.Join(", ", move.Units)} has not left its old machine yet" : move.Healthy
            .Select(name => state.Jobs.GetValueOrDefault(name) is { IsGlobal: false } job && Readiness.FindTrouble(state, job, job.TargetMachine) is { } trouble ? $"{name} {trouble}" : null)
            .FirstOrDefault(reason => reason is not null);

    /// <summary>Returns the move that should be in the registry now. The result is the same object while nothing changes.</summary>
    /// <param name="state">The cluster.</param>
    /// <param name="isSettled"><see cref="WhyOpen"/> has found no reason for a while.</param>
    public static Move? Next(ClusterState state, bool isSettled) => state.Move switch
    {
        null => state.Drained.IsEmpty || state.Deployment is not null || state.IsSettling ? null : Drain(state).Moves.FirstOrDefault(),
        { IsDrain: true, Failure: null } move when !state.Drained.Contains(move.From) => null,
        { HasLeft: false } move => move.Units.Any(name => IsOn(name, move.From, state)) ? move : move with { HasLeft = true },

        // A failed drain stays in the registry. It would otherwise try the same move for ever.
        { Failure: not null } back => (back.IsDrain ? !state.Drained.Contains(back.To) : isSettled || FindFailure(back, state) is not null) ? null : back,
        var move when FindFailure(move, state) is ({ } failure, { } on) && on != move.From && state.Machines.ContainsKey(move.From) =>
            move with { From = on, To = move.From, HasLeft = false, Failure = failure },
        var move => isSettled || (state.Drained.Contains(move.To) && !move.IsDrain) ? null : move,
    };

    /// <summary>Returns the part that a drain or a move plays for a unit, or null.</summary>
    public static string? Explain(ClusterState state, Job job) =>
        state.Move is { IsDrain: true, Failure: { } failure } back && job.TargetMachine == back.To ? $"the drain of the machine has stopped, because {failure}"
        : state.Move is { HasLeft: true } move && move.Healthy.Contains(job.Name) ? $"it has left Machine({move.From}), and no other unit moves until it is healthy"
        : job.TargetMachine is not { } machineId || !state.Drained.Contains(machineId) || state.Move?.Units.Contains(job.Name) == true ? null
        : Drain(state).Stays.FirstOrDefault(stay => stay.Unit == job.Name) is { } stay ? $"the machine is drained, but {stay.Reason}"
        : $"the machine is drained, and the unit waits for its turn{(state.Move is { } other && WhyOpen(other, state) is { } reason ? $" because {reason}" : "")}";

    private static (string Failure, string? MachineId)? FindFailure(Move move, ClusterState state) => (
        from job in move.Healthy.Select(name => state.Jobs.GetValueOrDefault(name)).OfType<Job>()
        let failure = Readiness.FindFailure(state, job, job.TargetMachine)
        where failure is not null
        select ((string, string?)?)($"{job.Name} {failure} on Machine({job.TargetMachine})", job.TargetMachine)).FirstOrDefault();

    private static bool IsOn(string unit, string machineId, ClusterState state) =>
        state.Jobs.GetValueOrDefault(unit) is { IsGlobal: false } job && (job.TargetMachine == machineId || state.HoldersOf(unit).Contains(machineId));

    private static string? WhyBusy(ImmutableArray<Job> group, ClusterState state) =>
        group.Select(job => Readiness.WhyBusy(state, job, job.TargetMachine)).FirstOrDefault(reason => reason is not null);

    private static string? WhyFixed(ImmutableArray<Job> group) => group.Select(job => job switch
    {
        { Requirements.IsSticky: true } => $"{job.Name} has Sticky=true",
        { Requirements.MachineId: not null } => $"{job.Name} has MachineID=",
        { Requirements.IsOneTime: true, TargetState: TargetState.Launched } => $"{job.Name} has Type=oneshot and would run again",
        _ => null,
    }).FirstOrDefault(reason => reason is not null);

    /// <summary>True if the machine takes all units of the group, and loses none of its own.</summary>
    private static bool Fits(ImmutableArray<Job> group, MachineState machine, ClusterState state, Board board)
    {
        List<Job> units = [.. board.UnitsOn(machine.Id)], open = [.. group];
        while (open.Find(job => Placement.FindObstacle(job, machine, units) is null && !units.Any(other => Placement.IsReplacedBy(other, job))) is { } next)
        {
            open.Remove(next);
            units.Add(next);
        }

        return open.Count == 0 && !state.Drained.Contains(machine.Id);
    }

    private static Move Apply(ImmutableArray<Job> group, string from, string to, ClusterState state, Board board)
    {
        foreach (var job in group)
        {
            board.Take(job, from);
            board.Place(job, to);
        }

        return new([.. group.Select(job => job.Name)], [.. group.Where(job => Readiness.IsHealthy(state, job)).Select(job => job.Name)], from, to, state.Drained.Contains(from));
    }
}
