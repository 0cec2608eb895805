using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Migrations.History;

/// <summary>
/// Finds <see cref="Job.IsDeployed"/> in the history, because engines up to 0.7.0 have stored it only for the units of an application. Each
/// deployment is read once, so that a later unit of <c>start</c> does not count just because it has the name of a deployed one.
/// </summary>
public static class DeployedUnits
{
    /// <summary>Returns the deployments whose units may lack the mark.</summary>
    public static Deployment[] FindUnread(RegistrySnapshot snapshot) =>
        [.. snapshot.Deployments.Values.Where(one => one is { HasMarkedUnits: false, Progress.IsOver: true, Plan.MarksUnits: true })];

    /// <summary>Returns the registry as it will be when an engine has written the marks.</summary>
    public static RegistrySnapshot Foresee(RegistrySnapshot snapshot)
    {
        var marked = FindUnmarked(FindUnread(snapshot), snapshot).Select(name => snapshot.Jobs[name] with { IsDeployed = true });
        return snapshot with { Jobs = snapshot.Jobs.SetItems(marked.ToDictionary(job => job.Name)) };
    }

    /// <summary>Returns the units of these deployments that lack the mark.</summary>
    public static IEnumerable<string> FindUnmarked(IEnumerable<Deployment> deployments, RegistrySnapshot snapshot) =>
        deployments.SelectMany(one => one.Plan.FindUnmarked(snapshot.Jobs.Values)).Distinct();
}
