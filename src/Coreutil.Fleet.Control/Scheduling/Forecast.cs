using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Runs the scheduler on a copy of the cluster, to find out whether new unit files would cost any unit its place.</summary>
internal static class Forecast
{
    private const int MostObstacles = 3;

    /// <summary>A unit leaves in one pass and is placed in the next. There it may replace another unit.</summary>
    private const int MostPasses = 8;

    public static string DescribeStickyMisfit(Job job, MachineState machine, string obstacle)
    {
        bool mustTakeData = job.Requirements.IsStrict && IsExcludedByFile(job, machine);
        string steps = mustTakeData ? $". {DataTexts.MoveWithNewFile(job.Name, "MACHINE")}" : "";
        return $"{job.Name} has {job.Requirements.StickySetting} and would not fit its machine: {obstacle}{steps}";
    }

    /// <summary>True if the job's own choice of machines leaves this one out.</summary>
    public static bool IsExcludedByFile(Job job, MachineState machine) =>
        Placement.ChoosesOthers(job, machine) || !job.Requirements.IsMetBy(machine.Id);

    /// <summary>Continues a refusal if its unit is one that the deployment removes. Such a unit keeps its old file until the end.</summary>
    public static string AdviseRemoval(string? unit, IReadOnlySet<string>? removed) =>
        unit is not null && removed?.Contains(unit) == true ? $". It would be removed only at the end, so destroy {unit} first" : "";

    /// <summary>Describes the first loss, or returns null.</summary>
    /// <param name="removed">The units that a deployment removes at its end.</param>
    public static string? FindLoss(ClusterState present, ClusterState planned, IReadOnlySet<string>? removed = null)
    {
        // A destroyed unit that still stops only delays a new one of its name.
        planned = planned with { States = planned.States.RemoveRange(planned.States.Keys.Where(unit => !present.Jobs.ContainsKey(unit))) };
        var (before, after) = (Settle(present), Settle(planned));
        var (boardBefore, boardAfter) = (new Board(before), new Board(after));
        return (
            from machine in before.Machines.Values
            from old in boardBefore.UnitsOn(machine.Id)
            let job = after.Jobs[old.Name]
            where job.TargetState != TargetState.Inactive
            let obstacle = boardAfter.On(machine.Id).FindObstacle(job)
            where obstacle is not null && boardBefore.On(machine.Id).FindObstacle(old) is null
            let loss = job switch
            {
                { IsGlobal: true } when Placement.FindMismatch(job, machine, []) is not null && !boardAfter.MachinesOf(job).Any() =>
                    $"{job.Name} would have no machine: {obstacle}",
                { IsGlobal: true } when Placement.ChoosesOthers(job, machine) => null,
                { IsGlobal: true } => $"{job.Name} would lose Machine({machine.Id}): {obstacle}",
                { Requirements.IsSticky: true } => DescribeStickyMisfit(job, machine, obstacle),
                { TargetMachine: null } =>
                    $"{job.Name} would have no machine: {DescribeObstacles(job, obstacle)}{AdviseRemoval(job.Name, removed)}",
                _ => null,
            }
            where loss is not null
            select loss).FirstOrDefault();

        // What the user can change may be on another machine than the unit's present one.
        string DescribeObstacles(Job job, string first)
        {
            var others = after.Machines.Keys.Select(id => boardAfter.On(id).FindObstacle(job)).OfType<string>();
            return string.Join("; ", others.Prepend(first).Distinct().Take(MostObstacles));
        }
    }

    /// <summary>Returns the cluster once the engine has nothing more to decide.</summary>
    public static ClusterState Settle(ClusterState state)
    {
        state = DataWriters.AfterStops(state);
        for (int pass = 0; pass < MostPasses && Schedule.Decide(state).RemoveAll(decision => decision is Decision.Wait) is { IsEmpty: false } decisions; pass++)
        {
            state = state.With(decisions) with { States = state.States.RemoveRange(decisions.OfType<Decision.Unschedule>().Select(decision => decision.UnitName)) };
        }

        return state;
    }
}
