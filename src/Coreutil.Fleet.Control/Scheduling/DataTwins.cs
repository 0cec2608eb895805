using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// A twin is a unit without a machine whose file names the data of another service, such as a submitted copy of that service's file. A
/// command for the twin's data would move or replace the files of a service that the user has not named.
/// </summary>
internal static class DataTwins
{
    /// <summary>Returns the place and its owner as the beginning of a refusal, or null if the unit is no twin.</summary>
    public static string? FindOwnership(string unit, ClusterState state)
    {
        if (state.Jobs.GetValueOrDefault(unit) is not { } job)
        {
            return null;
        }

        var ownerships =
            from view in DataView.Of(job, state)
            from use in view.Uses
            where use is { Role: DataRole.Owner, Standing: DataStanding.Current } && use.Unit != unit && state.Jobs.ContainsKey(use.Unit)
            where IsOnlySubmitted(job, view) || IsKeptOffBy(use, job, view.Place, state)
            orderby use.IsPlaced descending
            select $"{view.Place} is the data of {use.Unit}";
        return ownerships.FirstOrDefault();
    }

    private static bool IsOnlySubmitted(Job job, DataView view) =>
        job.TargetState == TargetState.Inactive && view.Uses.All(use => use.Unit != job.Name);

    /// <summary>True if the job waits behind this writer, or has left the data to it.</summary>
    private static bool IsKeptOffBy(DataUse use, Job job, DataPlace place, ClusterState state) =>
        job.TargetMachine is null && use is { IsPlaced: true, IsStopped: false } && DataView.RoleOf(job, place) == DataRole.Owner
        && WriterRule.Of(state).FindExcluding(job, place, [state.Jobs[use.Unit]]) is not null;
}
