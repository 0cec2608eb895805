using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Units;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Knows who writes to a piece of data now, and keeps each unit from it that <see cref="WriterRule"/> excludes.</summary>
public static class DataWriters
{
    /// <summary>Returns the units that the record has as writers, and that are still on their machines.</summary>
    public static IEnumerable<PlacedJob> FindRecorded(DataPlace place, ClusterState state) =>
        from use in state.Data.Find(place)?.Uses ?? []
        where use is { IsPlaced: true, IsStopped: false }
        let job = state.Jobs.GetValueOrDefault(use.Unit)
        where job?.TargetMachine == use.Machine
        select new PlacedJob(job, use.Machine);

    /// <summary>Returns why a placed job must not write on its machine, or null. A unit that writes there already may go on.</summary>
    public static string? WhyBarred(Job job, string machineId, ClusterState state)
    {
        var contested = WriterRule.PlacesOf(job).Where(place => !WritesAlready(job, machineId, place, state));
        return WhySecond(job, machineId, contested, place => FindRecorded(place, state), state) ?? WhyTooEarly(job, contested, state);
    }

    /// <summary>Returns why a job cannot come to a machine, or null. The board also has the placements that are not recorded yet.</summary>
    /// <param name="machineId">Null: to a machine without a copy.</param>
    public static string? FindObstacle(Job job, string? machineId, ClusterState state, Board board) =>
        job.Requirements.Data.IsEmpty ? null : WhySecond(job, machineId, WriterRule.PlacesOf(job), board.DataUsers.Of, state);

    /// <summary>Returns null unless the last writer is still stopping. A database writes most at that time.</summary>
    public static string? WhyTooEarly(Job job, ClusterState state) => WhyTooEarly(job, WriterRule.PlacesOf(job), state);

    /// <summary>Returns the cluster once all stops have ended, which is what a forecast means.</summary>
    public static ClusterState AfterStops(ClusterState state) =>
        state with { States = state.States.RemoveRange(state.States.Keys.Where(unit => IsStopping(unit, state))) };

    /// <summary>A unit without a record may run already, because it has become sticky in an upgrade, or the registry was lost.</summary>
    private static bool WritesAlready(Job job, string machineId, DataPlace place, ClusterState state)
    {
        var own = state.Data.Find(place)?.Uses.FirstOrDefault(use => use.Unit == job.Name && use.Machine == machineId);
        return own is null ? state.StateOf(job, machineId) is not null : own is { IsPlaced: true, IsStopped: false };
    }

    /// <summary>
    /// A rival on another machine writes to another copy. It counts only if the job would begin a further one, and is no instance of the
    /// same template.
    /// </summary>
    private static string? WhySecond(
        Job job, string? machineId, IEnumerable<DataPlace> places, Func<DataPlace, IEnumerable<PlacedJob>> usersOf, ClusterState state)
    {
        foreach (var place in places)
        {
            bool hasCopy = state.Data.Find(place)?.Uses.Any(use => use.Machine == machineId) == true;
            var near = usersOf(place).Where(user => user.MachineId == machineId || (!hasCopy && user.Job.Service != job.Service));
            if (WriterRule.Of(state).FindExcluding(job, place, near.Select(user => user.Job)) is { } writer)
            {
                string way = writer.Service == job.Service ? "write %i into that name" : "tie both with MachineOf=";
                return $"{writer.Name} writes to {place}, which may have only one writer: stop that unit, or {way}";
            }
        }

        return null;
    }

    private static string? WhyTooEarly(Job job, IEnumerable<DataPlace> places, ClusterState state) => (
        from place in places
        from use in state.Data.Find(place)?.Uses ?? []
        where use.Role == DataRole.Owner && Instance.ServiceOf(use.Unit) != job.Service && IsStopping(use.Unit, state)
        let other = state.Jobs.GetValueOrDefault(use.Unit)
        where other is null || WriterRule.Of(state).AreUnrelated(job, other)
        select $"{use.Unit} is still stopping, and may write to {place} until then").FirstOrDefault();

    /// <summary>True if a machine may still run the unit, although a user has stopped, unloaded or destroyed it.</summary>
    private static bool IsStopping(string unit, ClusterState state) =>
        state.Jobs.GetValueOrDefault(unit) is null or { IsStopped: true } or { TargetState: TargetState.Inactive }
        && state.HoldersOf(unit).Any(id => !state.States[unit][id].State.Activity.IsDown());
}
