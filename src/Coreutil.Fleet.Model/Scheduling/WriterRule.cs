using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Says which units may write to one piece of data together: two sticky services only if their files tie them, or if its record says that
/// they have done so before. A command, such as a dump, may always join. <see cref="DataWriters"/> enforces it, and admission predicts it.
/// </summary>
/// <param name="formerNameOf">Returns the old name of a unit that is being renamed, and null for any other.</param>
public sealed class WriterRule(DataCatalog records, TiedUnits ties, Func<string, string?> formerNameOf)
{
    /// <summary>A deployment writes its files one by one, so the ties of those that are yet to come count too.</summary>
    public static WriterRule Of(ClusterState state)
    {
        var underWay =
            from step in state.DeploySteps
            let file = state.FindFile(step.To)
            where file is not null
            select Job.Planned(step.Unit, file, step.Target);
        var units = state.Jobs.Values.Concat(state.Planned.Select(unit => unit.Job)).Concat(underWay);
        return new(state.Data, new(units), FormerNameOf);

        string? FormerNameOf(string unit) => state.DeploySteps.FirstOrDefault(step => step.Unit == unit)?.Renames?.Unit
            ?? state.Planned.FirstOrDefault(planned => planned.Job.Name == unit).FormerName;
    }

    /// <summary>True for a sticky service that runs, or that a timer, socket or path may start.</summary>
    public static bool IsWriter(Job job) =>
        job is { IsGlobal: false, IsExtra: false, IsStopped: false, Requirements: { IsSticky: true, IsOneTime: false } }
        && job.TargetState != TargetState.Inactive;

    /// <summary>A path of the machine may be a network file system, so it counts only for a strict unit.</summary>
    public static IEnumerable<DataPlace> PlacesOf(Job job)
    {
        var written = job.Requirements.Data.Where(data => data.IsWritten).Select(data => data.Place).Distinct();
        return IsWriter(job) ? written.Where(place => place.Kind != DataKind.Path || job.Requirements.IsStrict) : [];
    }

    /// <summary>True if the files keep the units on different machines, so that their author means each to have its own data.</summary>
    public static bool NeverMeet(Job one, Job other) =>
        Placement.IsConflict(one, other) || DataView.NeedDifferentMachines(one.Requirements, other.Requirements);

    /// <summary>True if each instance uses a path of its own in a common directory.</summary>
    public static bool HasPathOfInstance(Job job, DataPlace place) =>
        job.Requirements.Data.Any(data => data.Place == place && data.Setting == "StateDirectory")
        && job.Unit.Text.Split(' ', '\n').Any(word => IsPathOfInstance(word, place));

    /// <summary>True if the files neither keep the two units together nor apart.</summary>
    public bool AreUnrelated(Job one, Job other) => !NeverMeet(one, other) && !ties.AreTied(one, other);

    /// <summary>Returns the other writers of the place among these units, unless the files say how they relate to the job.</summary>
    public IEnumerable<Job> FindSharers(Job job, DataPlace place, IEnumerable<Job> units) => units
        .Where(other => other.Name != job.Name && IsWriter(other))
        .Where(other => other.Requirements.Data.Any(data => data.IsWritable && data.Place == place) && AreUnrelated(job, other));

    /// <summary>Returns the sharers that write to the same files as the job. Instances with paths of their own do not.</summary>
    public IEnumerable<Job> FindRivals(Job job, DataPlace place, IEnumerable<Job> units)
    {
        var hasOwnPath = new Lazy<bool>(() => HasPathOfInstance(job, place));
        return FindSharers(job, place, units.Where(other => other.Service != job.Service || !hasOwnPath.Value));
    }

    /// <summary>Returns the first rival beside which the job has never written, or null.</summary>
    public Job? FindExcluding(Job job, DataPlace place, IEnumerable<Job> units) =>
        FindRivals(job, place, units).Where(rival => !HaveShared(job, rival, place)).MinBy(rival => rival.Name, StringComparer.Ordinal);

    private static bool IsPathOfInstance(string word, DataPlace place)
    {
        string[] parts = word.Split([$"/{place.Name}/", "STATE_DIRECTORY"], count: 2, StringSplitOptions.None);
        return parts is [_, var below]
            && (below.Contains("%i", StringComparison.OrdinalIgnoreCase) || below.Contains("%n", StringComparison.OrdinalIgnoreCase));
    }

    private bool HaveShared(Job job, Job rival, DataPlace place)
    {
        var declared = (records.Find(place)?.Uses ?? []).Where(use => use.SharesWith is not null);
        var own = declared.Where(use => use.Unit == job.Name || use.Unit == formerNameOf(job.Name));
        return own.SelectMany(use => use.SharesWith!.Split(' '))
            .Any(service => service == rival.Service || service == Instance.ServiceOf(formerNameOf(rival.Name) ?? rival.Name));
    }
}
