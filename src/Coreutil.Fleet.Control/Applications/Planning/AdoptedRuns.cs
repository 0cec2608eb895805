using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>
/// Keeps the run of a job through an adoption. fleetctl gives the names in a file the application's prefix unless they are adopted, so
/// the stored file can change although the user's has not. So can a file that <c>start</c> has stored with its <c>Instances=</c>, which a
/// deployment drops. The record then gets both hashes, because a machine may have either file during the deployment and after its failure.
/// </summary>
internal static class AdoptedRuns
{
    /// <summary>Returns the stored jobs whose run also counts for their new file, each with its extended record.</summary>
    public static IEnumerable<Job> Find(DeployScope scope, RegistrySnapshot snapshot)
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
