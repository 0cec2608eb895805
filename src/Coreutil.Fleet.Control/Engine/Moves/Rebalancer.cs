using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Moves;

/// <summary>
/// Plans the moves that first spread the instances of each service, and then even out the numbers of units without gathering a service
/// again. No unit moves twice, so the list ends.
/// </summary>
/// <param name="moved">The units that this rebalance has moved already.</param>
public sealed class Rebalancer(ClusterState state, StopLimits limits, IEnumerable<string> moved)
{
    private readonly MovePlanner _planner = new(state);
    private readonly StopRule _rule = new(state);
    private readonly HashSet<string> _moved = [.. moved];

    private Board Board => _planner.Board;

    /// <param name="isNow">True: leaves out the moves that must wait for another instance of their service.</param>
    public IEnumerable<Move> Plan(bool isNow = false)
    {
        while ((Candidates(Spreads, isNow).FirstOrDefault() ?? Candidates(Levels, isNow).FirstOrDefault()) is { } next)
        {
            _moved.UnionWith(next.Group.Select(job => job.Name));
            yield return _planner.Apply(next.Group, next.From, next.To, limits);
        }
    }

    private IEnumerable<Candidate> Candidates(Func<ImmutableArray<Job>, string, MachineState?> findTarget, bool isNow)
    {
        foreach (var source in Board.ByLoad.Reverse().Where(machine => state.TakesUnits(machine.Id) && !machine.IsStalled))
        {
            foreach (var group in Board.GroupsOn(source.Id).Reverse().Where(IsMovable))
            {
                if (findTarget(group, source.Id) is { } target && MayStop(group, source.Id, isNow))
                {
                    yield return new(group, source.Id, target.Id);
                }
            }
        }
    }

    /// <summary>Returns a machine with at least two instances fewer of the service.</summary>
    private MachineState? Spreads(ImmutableArray<Job> group, string from)
    {
        string service = group[0].Service;
        int most = Board.CountOf(service, from) - 2;
        return Board.FewestOf(service) > most ? null : Choose(group, from, id => Board.CountOf(service, id) <= most);
    }

    /// <summary>Returns a machine that has fewer units even with the group, and fewer instances of the service.</summary>
    private MachineState? Levels(ImmutableArray<Job> group, string from)
    {
        string service = group[0].Service;
        int most = Board.UnitsOn(from).Length - group.Length - 1;
        if (Board.UnitsOn(Board.ByLoad.First().Id).Length > most)
        {
            return null;
        }

        return Choose(group, from, id => Board.UnitsOn(id).Length <= most && Board.CountOf(service, id) < Board.CountOf(service, from));
    }

    /// <summary>A move must not make a machine fuller than it can be, unless the old one is fuller still.</summary>
    private MachineState? Choose(ImmutableArray<Job> group, string from, Func<string, bool> isBetter)
    {
        var needs = Resources.Sum(group);
        double mostPressure = Math.Max(1, Board.PressureOn(state.Machines[from], default));
        return _planner.Choose(group, IsSuitable);

        bool IsSuitable(MachineState machine) =>
            !machine.IsStalled && isBetter(machine.Id) && Board.PressureOn(machine, needs) <= mostPressure;
    }

    private bool IsMovable(ImmutableArray<Job> group) =>
        group.All(job => !_moved.Contains(job.Name) && Readiness.IsHealthy(state, job) && !Primaries.Is(state, new(job.Name)))
        && !group.SelectMany(job => DataView.Of(job, state)).Any(view => view.IsKept)
        && (_planner.WhyFixed(group) ?? _planner.WhyBusy(group)) is null
        && !IsOfDeployingPreview(group);

    /// <summary>A rebalance, and the reboot that ends with one, would otherwise wait for the end of that deployment.</summary>
    private bool IsOfDeployingPreview(ImmutableArray<Job> group) =>
        group.All(state.IsOfPreview) && Conflicts.FindHolder(group.Select(job => job.Name), state) is not null;

    /// <summary>A global unit that needs a member of the group would stay behind, and down.</summary>
    private bool MayStop(ImmutableArray<Job> group, string from, bool isNow)
    {
        var stops = MovePlanner.StopsOf(group.Select(job => job.Name), from, state, _rule);
        string? obstacle = isNow ? _rule.WhyNot(stops, limits.MaxUnavailable) : _rule.WhyNever(stops, limits.MaxUnavailable);
        return obstacle is null && stops.All(instance => instance.Machine is null);
    }

    private sealed record Candidate(ImmutableArray<Job> Group, string From, string To);
}
