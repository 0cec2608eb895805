using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Decides whether a unit that is not sticky stays with a sticky one whose directory only lies above or below its own. The instances of a
/// template often have such a directory as their home, and must spread to survive a machine. A backup has it for what is inside.
/// </summary>
public static class Spreading
{
    /// <summary>For two jobs whose data overlaps: true if they name no place alike.</summary>
    public static bool AreOnlyNested(Job one, Job other) => !DataView.PlacesOf(one).Intersect(DataView.PlacesOf(other)).Any();

    public static bool Spreads(Job job, IReadOnlyDictionary<string, Job> jobs, DataCatalog data) =>
        !job.Requirements.IsSticky && WhyStays(job, jobs, data) is null;

    /// <summary>Continues a sentence that begins with the job. Returns null unless such a sticky unit is among the others.</summary>
    /// <param name="sharers">The other units whose data overlaps with the job's.</param>
    public static string? Explain(Job job, IEnumerable<Job> sharers, IReadOnlyDictionary<string, Job> jobs, DataCatalog data)
    {
        Job[] keepers = job.IsGlobal || job.Requirements.IsSticky ? [] : [.. sharers.Where(other => other.Requirements.IsSticky)];
        if (keepers is not [var keeper, ..] || !keepers.All(other => AreOnlyNested(job, other)) || !job.Requirements.Peers.IsEmpty)
        {
            return null;
        }

        string nesting = $"has a directory above or below the data of {keeper.Name}";
        return WhyStays(job, jobs, data) is { } reason
            ? $"{nesting}, and stays on that machine because {reason}"
            : $"{nesting}, but the instances spread over the machines: add MachineOf={keeper.Name} if they need that data";
    }

    /// <summary>The record keeps the decision while the job has its machine, so neither an upgrade nor a scale moves it.</summary>
    private static string? WhyStays(Job job, IReadOnlyDictionary<string, Job> jobs, DataCatalog data)
    {
        if (job.Requirements.IsOneTime || job.Requirements.IsOneshot)
        {
            return "it is a command";
        }

        var directories = data.UsedBy(job.Name).Where(record => record.Kind != DataKind.Volume);
        DataUse[] own = [.. directories.SelectMany(record => record.Uses).Where(use => use.Unit == job.Name)];
        if (own.Any(use => use.IsSpread))
        {
            return null;
        }

        if (jobs.Values.Any(other => other.Requirements.Triggered == job.Name))
        {
            return "a timer, socket or path starts it";
        }

        Job[] instances = [.. jobs.Values.Where(other => !other.IsExtra && other.Name != job.Service && other.Service == job.Service)];
        if (instances.Length < 2)
        {
            return "it is a single service";
        }

        if (job.IsExtra)
        {
            return WhyStays(instances[0], jobs, data);
        }

        return own.Any(use => !use.IsUnchosen) ? "it has been with that data so far" : null;
    }
}
