using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Runs;

/// <summary>Warns of the jobs that a unit's new copy may lack. A job counts as done everywhere, but its work is in one copy.</summary>
internal static class LostJobs
{
    /// <param name="state">The cluster before the choice.</param>
    /// <param name="machineId">Null: the unit begins anew on a machine without a copy.</param>
    public static string[] OfChoice(string unit, DataView[] views, string? machineId, ClusterState state)
    {
        DataUse[] uses = [.. views.SelectMany(view => view.Uses)];
        var keeper = uses.Where(use => use.Machine == machineId).MaxBy(use => use.Role);
        bool isCopiedByHand = machineId is not null && keeper is null;
        bool isReplica = state.Jobs.GetValueOrDefault(unit) is { Requirements.Service.HasPrimary: true };
        return isCopiedByHand || isReplica || uses.All(use => use.Machine == machineId) ? [] : Find(unit, state, IsLost);

        bool IsLost(Job job, UnitRun run)
        {
            bool sharesFiles = uses.Any(use => use.Unit == job.Name);
            return sharesFiles ? run.Machine != machineId : Needs(job, unit) && !WasUsedAt(keeper, run.Started);
        }
    }

    /// <summary>A migration reaches its database over the network, so each job of the application counts.</summary>
    public static string[] OfRestore(string unit, DataRun restore, ClusterState state)
    {
        var download = Array.Find(restore.Steps, step => step.Unit == unit && step.Action == DataAction.Download);
        bool isOfOtherUnit = restore.Request.Unit == unit && restore.Request.Source is not null;
        return Find(unit, state, IsLost);

        bool IsLost(Job job, UnitRun run)
        {
            bool isRelated = job.App == state.Jobs[unit].App || restore.Units.Contains(job.Name) || Needs(job, unit);
            return isRelated && (isOfOtherUnit || (run.Ended ?? run.Started) > download?.Result?.Snapshot?.Time);
        }
    }

    private static string[] Find(string unit, ClusterState state, Func<Job, UnitRun, bool> isLost) =>
    [
        .. from job in state.Jobs.Values
           where job.OnlyRun is { Result: RunResult.Succeeded, IsSkipped: false } run && isLost(job, run)
           let restart = Hint.Of("restart", job.Name)
           let canRun = job.Requirements.Peers.Add(unit).All(name => state.Jobs.GetValueOrDefault(name)?.TargetState > TargetState.Inactive)
           let advice = canRun ? $"{restart} repeats it" : $"once the units that it needs are started, run {restart}"
           select $"{job.Name} counts as done, but this copy may lack its work: {advice}",
    ];

    private static bool Needs(Job job, string unit) =>
        Dependency.UnitsOf(job, DependencyKinds.All).Any(needed => needed == unit || needed == Instance.ServiceOf(unit));

    /// <summary>A use has only one time: its beginning while it lasts, and then its end.</summary>
    private static bool WasUsedAt(DataUse? use, DateTimeOffset time) => use switch
    {
        { IsPlaced: true } => use.Time <= time,
        { Standing: DataStanding.Current } => time <= use.Time,
        _ => false,
    };
}
