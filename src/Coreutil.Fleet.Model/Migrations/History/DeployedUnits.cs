using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Migrations.History;

/// <summary>
/// Finds <see cref="Job.IsDeployed"/> in the history, because engines up to 0.7.0 have stored it only for the units of an application. Each
/// deployment is read once, so that a later unit of <c>start</c> does not count just because it has the name of a deployed one.
/// </summary>
public static class DeployedUnits
{
    /// <summary>Returns the registry as it will be when an engine has written the marks.</summary>
    public static RegistrySnapshot Foresee(RegistrySnapshot snapshot)
    {
        var marked = FindUnmarked(snapshot).Select(name => snapshot.Jobs[name] with { IsDeployed = true });
        return snapshot with { Jobs = snapshot.Jobs.SetItems(marked.ToDictionary(job => job.Name)) };
    }

    /// <summary>Returns the units that lack the mark, of the deployments that the engine has not recorded yet.</summary>
    public static IEnumerable<string> FindUnmarked(RegistrySnapshot snapshot) => AppRecords.FindUnrecorded(snapshot)
        .Where(one => one.Plan.MarksUnits).SelectMany(one => one.Plan.FindUnmarked(snapshot.Jobs.Values)).Distinct();
}
