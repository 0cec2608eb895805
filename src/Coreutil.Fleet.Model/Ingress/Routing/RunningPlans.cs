using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>
/// What the deployments under way mean for an ingress. They change one unit after the other, and no state in between may open a request
/// that the old or the new files protect. A halted deployment has left such a state, so it counts as long as that lasts.
/// </summary>
internal sealed class RunningPlans
{
    private readonly RegistrySnapshot _snapshot;

    // The hashes of the files that the open deployments bring.
    private readonly HashSet<string?> _newHashes = [];

    // The units with a password: with the files that they will have in the end, and with those that they are leaving.
    private readonly List<Job> _coming = [];
    private readonly List<Job> _going = [];

    public RunningPlans(RegistrySnapshot snapshot)
    {
        _snapshot = snapshot;
        var halted = AppRecords.FindHalted(snapshot).Where(one => one.HasNewFiles(snapshot));
        foreach (var deployment in halted.Concat(snapshot.OpenDeployments).OrderBy(one => one.Number))
        {
            var steps = deployment.Plan.Steps.Where(step => !step.IsCheck).ToList();

            // A restore brings the old files back, so these are the coming ones then.
            var (withOldFiles, withNewFiles) = deployment.IsRestoring ? (_coming, _going) : (_going, _coming);
            withNewFiles.AddRange(FindProtected(steps.ToLookup(step => step.To, step => step.Unit)));
            withOldFiles.AddRange(FindProtected(steps.ToLookup(step => step.From ?? "", step => step.Unit)));
            withOldFiles.AddRange(FindProtected(deployment.Plan.Removals.ToLookup(one => one.From, one => one.Unit)));
            _newHashes.UnionWith(deployment.Progress.IsOver ? [] : steps.Select(step => step.To));
        }
    }

    /// <summary>The units with each old and new file that has a password.</summary>
    public IEnumerable<Job> Protected => _coming.Concat(_going);

    /// <summary>Returns the password that the address will have in the end, or null.</summary>
    public string? FindPassword(Route route) =>
        _coming.Find(job => job.Application.Routes.Any(one => one.Address == route.Address))?.Application.Site.Password;

    /// <summary>True if the instance runs a file that an open deployment brings. An extra instance counts as the file it copies.</summary>
    public bool IsOnNewFile(Job running) => _newHashes.Count > 0 && _newHashes.Contains(SurgeMark.SourceOf(running));

    /// <summary>Returns each unit as it is with the file of that hash, if the file has a password.</summary>
    private IEnumerable<Job> FindProtected(ILookup<string, string> unitsByFile) =>
        from units in unitsByFile
        let stored = _snapshot.FindFile(units.Key)
        where stored?.Text.Contains(XFleetTable.RoutePassword.Name, StringComparison.Ordinal) == true
        from unit in units.Distinct()
        let job = _snapshot.Jobs.GetValueOrDefault(unit)?.With(stored) ?? Job.Planned(unit, stored, TargetState.Inactive)
        where job.Application.Site.Password is not null
        select job;
}
