using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Moves;

/// <summary>
/// Plans moves one after the other on a copy of the cluster, for drains and rebalances. A unit leaves only when another machine fits it.
/// <see cref="Schedule"/> carries a move out like any other change of the machine, so the unit starts only after its old machine has
/// released it.
/// </summary>
internal sealed class MovePlanner(ClusterState state)
{
    public Board Board { get; } = new(state);

    /// <summary>Returns the instances that a move stops. A group contains the units that need its members, except global ones.</summary>
    public static Instance[] StopsOf(IEnumerable<string> units, string from, ClusterState state, StopRule rule) =>
        [.. units.Where(state.Jobs.ContainsKey).SelectMany(name => rule.StopsWith(state.Jobs[name], from))];

    /// <summary>Returns what keeps the group on its machine, or null.</summary>
    public string? WhyFixed(ImmutableArray<Job> group) => group.Select(job => job switch
    {
        { Requirements.IsSticky: true } => $"{job.Name} has {job.Requirements.StickySetting}",
        { Requirements.MachineId: not null } => $"{job.Name} has MachineID=",
        { RunsOnce: true, Application.IsJob: false } => $"{job.Name} has Type=oneshot and would run again",
        _ => FindUnloadedOwner(job) is { } owner ? $"{job.Name} stays with the data of {owner}" : null,
    }).FirstOrDefault(reason => reason is not null);

    public string? WhyBusy(ImmutableArray<Job> group) =>
        group.Select(job => RunningJobs.WhyBusy(state, new(job.Name))).FirstOrDefault(reason => reason is not null);

    /// <summary>Returns the best of the suitable machines that take all units of the group and lose none of their own.</summary>
    public MachineState? Choose(ImmutableArray<Job> group, Func<MachineState, bool> isSuitable)
    {
        DataPull[] data = [.. group.Select(job => new DataPull(job, state, Board))];
        var wished = data.SelectMany(pull => pull.Wishes).Select(state.Machines.GetValueOrDefault).OfType<MachineState>();
        return wished.FirstOrDefault(Takes) ?? Board.Choose(group[0].Service, Resources.Sum(group), Takes);

        bool Takes(MachineState machine) =>
            isSuitable(machine) && data.All(pull => pull.FindObstacle(machine.Id) is null) && Fits(group, machine);
    }

    public Move Apply(ImmutableArray<Job> group, string from, string to, StopLimits limits)
    {
        foreach (var job in group)
        {
            Board.Take(job, from);
            Board.Place(job, to);
        }

        ImmutableArray<string> names = [.. group.Select(job => job.Name)];
        ImmutableArray<string> healthy = [.. names.Where(name => Readiness.IsPresumedHealthy(state, new(name)))];
        var move = new Move(names, healthy, from, to, IsDrain: state.Drains.ContainsKey(from), Limits: limits);
        return MoveStages.DrainsPreview(move, state) ? move with { Healthy = [] } : move;
    }

    /// <summary>A dump must not leave while its database has no machine, because nobody knows yet where that will start.</summary>
    private string? FindUnloadedOwner(Job job) => DataView.Of(job, state)
        .SelectMany(view => view.Uses)
        .Where(use => use.Machine == job.TargetMachine && use is { Role: DataRole.Owner, Standing: not DataStanding.Older })
        .Select(use => use.Unit)
        .FirstOrDefault(owner => state.Jobs.GetValueOrDefault(owner) is { TargetMachine: null });

    public bool Fits(ImmutableArray<Job> group, MachineState machine)
    {
        if (state.Drains.ContainsKey(machine.Id) || !state.HasAgent(machine.Id))
        {
            return false;
        }

        List<Job> units = [.. Board.UnitsOn(machine.Id)], open = [.. group];
        while (open.Find(FitsBesideUnits) is { } next)
        {
            open.Remove(next);
            units.Add(next);
        }

        return open.Count == 0;

        bool FitsBesideUnits(Job job) =>
            Placement.FindObstacle(job, machine, units) is null && !units.Exists(other => Placement.IsReplacedBy(other, job));
    }
}
