using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments.Planning;

/// <summary>Finds the runs of pruned jobs and timers in the history, so that they repeat nothing when their files come back.</summary>
internal static class PrunedRuns
{
    /// <summary>
    /// Returns the deployments whose records no longer count, because a user has destroyed their application, and all its jobs run anew.
    /// An application that a rollback has emptied is not destroyed. That rollback has no files.
    /// </summary>
    public static int[] FindObsolete(string? app, RegistrySnapshot snapshot)
    {
        if (app is null || snapshot.Jobs.Values.Any(job => job.App == app))
        {
            return [];
        }

        var history = snapshot.Deployments.Values.Where(deployment => deployment.Plan.App == app).ToList();
        if (history.FindLast(deployment => deployment.Progress.Phase == OperationPhase.Done) is not { Plan.Files.Count: > 0 })
        {
            return [];
        }

        return [.. history.Where(deployment => !deployment.PrunedRuns.IsEmpty).Select(deployment => deployment.Number)];
    }

    /// <summary>Returns the stored records for the units that the files would create.</summary>
    public static Dictionary<string, string> Find(IReadOnlyDictionary<string, StoredUnit> files, string? app, RegistrySnapshot snapshot)
    {
        var records = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var deployment in snapshot.Deployments.RemoveRange(FindObsolete(app, snapshot)).Values)
        {
            // A unit that came back has taken its record along. If it is missing again, 'destroy' has asked for a new beginning.
            var lasting = deployment.Plan.Steps.Where(step => step.RunsOnce || deployment.Progress.Phase == OperationPhase.Done);
            foreach (var step in lasting)
            {
                records.Remove(step.Unit);
            }

            foreach (var removal in deployment.Plan.Removals.Where(ComesBack))
            {
                if (deployment.PrunedRuns.TryGetValue(removal.Unit, out string? record))
                {
                    records[removal.Unit] = WithAlias(record, removal);
                }
            }
        }

        return records;

        // The record of a job names its file itself, without the versions of its secrets.
        bool ComesBack(DeployRemoval removal) => !snapshot.Jobs.ContainsKey(removal.Unit)
            && files.TryGetValue(removal.Unit, out var file)
            && (file.Hash == removal.From || UnitName.Suffix(removal.Unit) == "service");

        string WithAlias(string record, DeployRemoval removal)
        {
            if (ClusterState.Of(snapshot).FindFile(removal.From) is not { } file)
            {
                return record;
            }

            var pruned = Job.Planned(removal.Unit, file, TargetState.Inactive) with { Runs = OperationJson.ReadRuns(record) };
            return AdoptedRuns.Extend(pruned, files[removal.Unit], app) is { } runs ? OperationJson.WriteRuns(runs) : record;
        }
    }
}
