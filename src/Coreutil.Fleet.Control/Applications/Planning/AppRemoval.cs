using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>Decides how the engine removes an application that a user has destroyed, or a preview that has ended.</summary>
public static class AppRemoval
{
    /// <summary>
    /// Sorts the units of an application for their removal. A prefix with a password outlasts the route around it, which would get its
    /// requests. Templates go after their instances, so that a second attempt still finds the instances that a scale has made.
    /// </summary>
    public static (bool, bool) TurnOf(string unit, ApplicationSettings settings) =>
        (settings.Site.Password is not null, UnitName.IsTemplate(unit));

    /// <summary>Returns the units whose turn has come. A run goes with its preview, but not with a permanent application.</summary>
    internal static IEnumerable<string> FindNextUnits(RegistrySnapshot snapshot)
    {
        var ending = FindEnding(snapshot).Select(app => app.Name).ToHashSet();
        if (ending.Count == 0 && !snapshot.Previews.Values.Any(preview => preview is { IsActive: false, IsRemoved: false }))
        {
            return [];
        }

        var units = snapshot.Jobs.Values.Where(job => ending.Contains(job.App ?? "") || snapshot.FindPreviewOf(job)?.IsActive == false);
        return units.GroupBy(job => TurnOf(job.Name, job.Application), job => job.Name).MinBy(turn => turn.Key)?.ToArray() ?? [];
    }

    /// <summary>Returns the destroyed applications that have no unit, and can get none.</summary>
    internal static IEnumerable<AppRecord> FindRemoved(RegistrySnapshot snapshot) =>
        from app in FindEnding(snapshot)
        where !snapshot.Jobs.Values.Any(job => job.App == app.Name)
        where !snapshot.OpenDeployments.Any(one => one.Plan.App == app.Name && one.Progress.Phase == OperationPhase.Running)
        select app;

    private static IEnumerable<AppRecord> FindEnding(RegistrySnapshot snapshot) =>
        snapshot.Apps.Values.Where(app => app.State == AppState.Ending);
}
