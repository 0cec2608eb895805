using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>Finds the runs of pruned jobs and timers, so that they repeat nothing when their files come back.</summary>
internal static class PrunedRuns
{
    /// <summary>Returns the stored runs of the units that the files would create. An application that has ended has none.</summary>
    public static Dictionary<string, string> Find(IReadOnlyDictionary<string, StoredUnit> files, string? app, RegistrySnapshot snapshot)
    {
        var records = AppRecords.Of(snapshot).Values.Where(one => one.Name != app || !AppRecords.HasEnded(one, snapshot));
        var latest = records.SelectMany(one => one.PrunedRuns).OrderByDescending(run => run.Deployment).DistinctBy(run => run.Unit);
        return latest.Where(ComesBack).ToDictionary(run => run.Unit, WithAlias);

        // The runs of a job name its file themselves, without the versions of its secrets.
        bool ComesBack(PrunedRun run) => !snapshot.Jobs.ContainsKey(run.Unit)
            && files.TryGetValue(run.Unit, out var file)
            && (file.Hash == run.File || UnitName.Suffix(run.Unit) == "service");

        string WithAlias(PrunedRun run)
        {
            if (snapshot.FindFile(run.File) is not { } file)
            {
                return run.Runs;
            }

            var pruned = Job.Planned(run.Unit, file, TargetState.Inactive) with { Runs = OperationJson.ReadRuns(run.Runs) };
            return AdoptedRuns.Extend(pruned, files[run.Unit], app) is { } runs ? OperationJson.WriteRuns(runs) : run.Runs;
        }
    }
}
