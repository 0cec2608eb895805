using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>Keeps a job from running again when its file returns after a prune, or changes only by an adoption.</summary>
internal static class JobRuns
{
    /// <summary>
    /// Returns the stored jobs whose run also counts for their new file. An adoption changes the prefix of the names in a file, and a
    /// deployment drops its <c>Instances=</c>. The record then gets both hashes, because a machine may have either file for a while.
    /// </summary>
    public static IEnumerable<Job> FindAdopted(DeployScope scope, RegistrySnapshot snapshot)
    {
        foreach (var job in snapshot.Jobs.Values)
        {
            var file = scope.Files.GetValueOrDefault(job.Name) ?? scope.Files.GetValueOrDefault(job.Service);
            if (file is not null && Extend(job, file, scope.App) is { } runs)
            {
                yield return job with { Runs = runs };
            }
        }
    }

    /// <summary>Returns the job's record for both files. Null if it has not run, needs no other record, or has really changed.</summary>
    public static RunRecord? Extend(Job job, StoredUnit file, string? app)
    {
        if (job.OnlyRun is null || (app is null && !HasCount(job)))
        {
            return null;
        }

        string? hash = job.With(file).Application.OnceHash;
        string prefix = app is null ? "" : $"{app}-";
        if (hash == job.Application.OnceHash || !AsWritten(job.Unit, prefix).SequenceEqual(AsWritten(file, prefix)))
        {
            return null;
        }

        return job.Runs with { Hash = job.Application.OnceHash, Alias = hash };
    }

    /// <summary>Returns the stored runs of the units that the files would create. An application that has ended has none.</summary>
    public static Dictionary<string, string> FindPruned(
        IReadOnlyDictionary<string, StoredUnit> files, string? app, RegistrySnapshot snapshot)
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
            return Extend(pruned, files[run.Unit], app) is { } runs ? OperationJson.WriteRuns(runs) : run.Runs;
        }
    }

    public static string Describe(Job job)
    {
        string count = HasCount(job) ? "Instances= has gone from its file, and at most " : "";
        return $"{job.Name} does not run again, because only {count}the application's prefix has changed in the names that it uses. "
            + $"If these stand for other data, run {Hint.Of("restart", job.Name)}.";
    }

    private static bool HasCount(Job job) => UnitText.Read(job.Unit.Text).Any(IsCount);

    private static bool IsCount(UnitOption option) => option is { Section: XFleetRequirements.Section, Name: "Instances" };

    private static IEnumerable<UnitOption> AsWritten(StoredUnit file, string prefix) =>
        from option in SecretPins.Remove(new(UnitText.Read(file.Text))).Options
        where !IsCount(option)
        select option with { Value = WithoutPrefix(option, prefix) };

    private static string WithoutPrefix(UnitOption option, string prefix)
    {
        if (option is { Section: XFleetRequirements.Section, Name: "Connect" })
        {
            return UnitReferences.Replace(option.Value, word => ConnectionWithoutPrefix(word, prefix));
        }

        if (option is { Section: ContainerSection.Stored, Name: "ContainerName" or "Volume" or "Network" })
        {
            return Trim(Trim(option.Value.Trim('"'), LocalName.DerivedPrefix), prefix);
        }

        return UnitReferences.AreIn(option) ? UnitReferences.Replace(option.Value, word => Trim(word, prefix)) : option.Value;
    }

    /// <summary>In an application, a container also gets the short name as an alias.</summary>
    private static string ConnectionWithoutPrefix(string word, string prefix)
    {
        if (Connection.Parse(word) is not { } connection)
        {
            return word;
        }

        string service = Trim(connection.Service, prefix);
        return $"{connection with { Service = service, Alias = Trim(connection.Alias ?? service, prefix) }}";
    }

    private static string Trim(string name, string prefix) =>
        name.StartsWith(prefix, StringComparison.Ordinal) ? name[prefix.Length..] : name;
}
