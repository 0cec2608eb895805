using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>Decides which units a deployment removes.</summary>
internal static class Pruning
{
    /// <summary>Returns the units of an application whose files are gone. An instance that a scale has made never had one.</summary>
    public static IEnumerable<string> FindDropped(string app, InstancePlan given, RegistrySnapshot snapshot)
    {
        var linked = given.Files.Keys.Select(UnitName.Template).OfType<string>().Except(given.Counted).ToHashSet(StringComparer.Ordinal);
        var earlier = AppRecords.Find(app, snapshot)?.Files ?? [];
        return
            from job in snapshot.Jobs.Values
            where job.App == app && !job.IsExtra && !given.Files.ContainsKey(job.Name)
            let hasLostLink = linked.Contains(job.Service) && earlier.ContainsKey(job.Name)
            where hasLostLink || !given.Files.ContainsKey(job.Service)
            select job.Name;
    }

    /// <summary>Returns the unwanted units that must stay: the sticky ones, and all that a remaining unit cannot do without.</summary>
    /// <param name="succeeded">The units whose data a renamed unit takes over, and their templates. They may go if sticky.</param>
    /// <param name="planned">All units of the cluster, with their new files.</param>
    public static OperationStep[] FindKept(
        IEnumerable<string> unwanted, IEnumerable<string> succeeded, IReadOnlyDictionary<string, Job> planned)
    {
        var leaving = unwanted.ToHashSet(StringComparer.Ordinal);
        var remaining = planned.Values.Where(job => !leaving.Contains(job.Name));
        var kept = leaving.Except(succeeded).Where(name => planned[name].Requirements.IsSticky && !OnlyServes(planned[name], remaining))
            .Select(name => OperationStep.Skip(
                name, $"it has {planned[name].Requirements.StickySetting}: only 'fleetctl destroy' removes it")).ToList();
        leaving.ExceptWith(kept.Select(step => step.Unit));
        var staying = new Queue<Job>(remaining);

        // Connect= needs no leaving unit if a staying one answers under the same name.
        var served = staying.Where(job => job.Requirements.Service.EndpointPort is not null).Select(job => UnitName.Prefix(job.Name))
            .ToHashSet(StringComparer.Ordinal);
        var services = leaving.Where(name => !served.Contains(UnitName.Prefix(name))).ToLookup(UnitName.Prefix);
        while (leaving.Count > 0 && staying.TryDequeue(out var job))
        {
            var connected = job.Application.Connections.SelectMany(connection => services[connection.Service]);
            foreach (string needed in NeedsOf(job).Concat(connected).Where(leaving.Remove))
            {
                kept.Add(OperationStep.Skip(needed, $"{job.Name} needs it"));
                staying.Enqueue(planned[needed]);
            }
        }

        return [.. kept];
    }

    public static DeployRemoval RemovalOf(Job job)
    {
        bool isIdle = job.IsStopped || (job.TargetState == TargetState.Inactive && !UnitName.IsTemplate(job.Name));
        return new(job.Name, job.Unit.Hash, CanReturn: !isIdle && !job.RunsOnce) { WasLoaded = job.TargetState == TargetState.Loaded };
    }

    /// <summary>True for a command, such as a migration, that is sticky only by data which a remaining service keeps.</summary>
    private static bool OnlyServes(Job job, IEnumerable<Job> remaining) =>
        job.Requirements is { IsOneTime: true, StatedStickiness: null, Application.HasBackupLine: false }
        && OtherCopies.Covers(remaining.Where(other => DataView.RoleOf(other) == DataRole.Owner), job);

    private static IEnumerable<string> NeedsOf(Job job) =>
        Dependency.UnitsOf(job, DependencyKinds.Tie | DependencyKinds.Trigger).Append(job.Service);
}
