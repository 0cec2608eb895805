using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>A sticky service whose file is gone, and the new service that takes over its data.</summary>
internal sealed record Rename(Job Old, Job New)
{
    public override string ToString() => $"{New.Name} would take over the data of {Old.Name}";
}

/// <summary>Finds the renames of a deployment. <see cref="Handover"/> carries them out.</summary>
internal static class Renames
{
    /// <summary>Pairs vanished and new services by their data. Returns a refusal if the files leave doubt about a pair.</summary>
    /// <param name="covered">The units that have a file in the deployment.</param>
    public static (List<Rename> Renames, string? Refusal) Find(IEnumerable<Job> vanished, List<Job> covered, RegistrySnapshot snapshot)
    {
        var byPresence = covered.Where(IsService).ToLookup(job => snapshot.Jobs.ContainsKey(job.Name));
        var heirs = byPresence[false].SelectMany(DataOf, (job, place) => (job, place)).ToLookup(use => use.place, use => use.job);
        var stillUsed = byPresence[true].SelectMany(DataOf).ToHashSet();
        var renames = new Dictionary<string, Rename>(StringComparer.Ordinal);
        var owners = vanished.ExceptBy(FindSuperseded(snapshot), job => job.Name);
        foreach (var old in owners.Where(job => IsService(job) && job.Requirements.IsSticky))
        {
            var data = DataOf(old);
            Job[] candidates = [.. data.SelectMany(place => heirs[place]).DistinctBy(job => job.Name)];
            var complete = Array.FindAll(candidates, job => data.IsSubsetOf(DataOf(job)));

            // A part that remaining services share too says nothing about a successor.
            if (complete.Length == 0 && data.Except(stillUsed).SelectMany(place => heirs[place]).FirstOrDefault() is { } partial)
            {
                string lacking = string.Join(" and ", data.Except(DataOf(partial)));
                return ([], $"{new Rename(old, partial)}, but lacks {lacking}: keep that during the rename, or destroy {old.Name} first");
            }

            if (complete.Length == 0 && FindPresentHeir(old, [.. byPresence[true]], snapshot) is { } present)
            {
                string advice = $"so destroy {present.Name} first. That deletes no data. If both shall use it, keep the old file";
                return ([], $"{new Rename(old, present)}, but only a new unit can do that, {advice}");
            }

            if (WhyAmbiguous(old, complete, renames) is { } doubt)
            {
                return ([], doubt);
            }

            // Instances may name the same data. Each then keeps its instance name if it can.
            var free = complete.Where(job => !renames.ContainsKey(job.Name));
            if (free.MinBy(job => UnitName.Instance(job.Name) != UnitName.Instance(old.Name)) is { } heir)
            {
                renames[heir.Name] = new(old, heir);
            }
        }

        return ([.. renames.Values], null);
    }

    /// <summary>Returns the instances of a template that name the data of another template's instance with the same number.</summary>
    public static IEnumerable<string> FindHeirs(string template, StoredUnit file, IEnumerable<Job> others) =>
        from old in others
        where old.Requirements.IsSticky && IsService(old)
        let number = InstanceNumber.Of(old.Name)
        where number is not null
        let heir = Job.Planned(InstanceNumber.NameOf(template, number.Value), file, TargetState.Launched)
        where DataOf(heir).Overlaps(DataOf(old))
        orderby number
        select heir.Name;

    /// <summary>
    /// Returns a refusal if a failed rename has left one of these units unloaded. A deployment would take that for the user's wish, and
    /// would succeed without the service.
    /// </summary>
    public static string? WhyUnfinished(HashSet<string> units, RegistrySnapshot snapshot)
    {
        var unfinished = FindUnloaded(snapshot).FirstOrDefault(rename => rename.IsUnfinished && units.Contains(rename.From));
        if (unfinished is not { From: var name, To: var successor })
        {
            return null;
        }

        string first = snapshot.Jobs.ContainsKey(successor) ? $"{Hint.Of("destroy", successor)} and " : "";
        return $"the rename of {name} has not finished: run {first}{Hint.Of("start", name)}, and try again";
    }

    /// <summary>Returns the renames by which a rollback gives the data back to the old units among its files.</summary>
    public static (List<Rename> Renames, string? Refusal) Undo(DeployPlan undone, List<Job> covered, RegistrySnapshot snapshot)
    {
        var returning = covered.ToDictionary(job => job.Name);
        var renames = new List<Rename>();
        foreach (var step in undone.Steps.Where(step => snapshot.Jobs.ContainsKey(step.Unit)))
        {
            if (step.Renames is not { Unit: var name } || !returning.TryGetValue(name, out var old))
            {
                continue;
            }

            if (snapshot.Jobs.ContainsKey(name))
            {
                return ([], $"the rename of {name} has not finished: run {Hint.Of("destroy", name)}, which keeps the data, and try again");
            }

            renames.Add(new(snapshot.Jobs[step.Unit], old));
        }

        return (renames, null);
    }

    /// <summary>Returns the units that an earlier deployment has unloaded for their successors, and has not come to remove.</summary>
    public static IEnumerable<string> FindSuperseded(RegistrySnapshot snapshot) =>
        FindUnloaded(snapshot).Where(rename => snapshot.Jobs.ContainsKey(rename.To)).Select(rename => rename.From);

    /// <summary>Returns why the cluster cannot carry out the rename now, or null.</summary>
    public static string? WhyNotNow(Rename rename, RegistrySnapshot snapshot)
    {
        if (rename.Old.TargetMachine is { } home && snapshot.Machines.GetValueOrDefault(home) is not { LeavesWith: null })
        {
            return $"{rename}, but its Machine({home}) does not answer: keep the old name until that is back";
        }

        return null;
    }

    /// <summary>
    /// Returns a service that exists already, and whose new file names all data of the vanished one. It would write beside that, because
    /// only a new unit gets a handover. Data that a remaining service has shared before says nothing about a successor, and a
    /// service that depends on the vanished one is meant to run beside it.
    /// </summary>
    private static Job? FindPresentHeir(Job old, Job[] remaining, RegistrySnapshot snapshot)
    {
        var data = DataOf(old);
        bool mayRun = old is { TargetState: not TargetState.Inactive, IsStopped: false };
        if (!mayRun || data.Count == 0 || remaining.Any(job => DataOf(snapshot.Jobs[job.Name]).Overlaps(data)))
        {
            return null;
        }

        return Array.Find(remaining, job => !UnitName.IsTemplate(job.Name) && data.IsSubsetOf(DataOf(job)) && !DependsOnOld(job));

        bool DependsOnOld(Job job) => Dependency.UnitsOf(job, DependencyKinds.All).Any(name => name == old.Name || name == old.Service);
    }

    /// <summary>Returns the earlier renames whose old unit is still there, and unloaded.</summary>
    private static IEnumerable<UnitRename> FindUnloaded(RegistrySnapshot snapshot) => AppRecords.Of(snapshot).Values
        .SelectMany(app => app.Renames).Where(rename => AppRecords.FindOld(rename, snapshot)?.TargetState == TargetState.Inactive);

    private static string? WhyAmbiguous(Job old, Job[] heirs, Dictionary<string, Rename> found)
    {
        if (Array.Find(heirs, job => job.Service != heirs[0].Service) is { } second)
        {
            return $"{heirs[0].Name} and {second.Name} both name the data of {old.Name}, whose file is gone: "
                + "rename one service at a time, and add others in a later deployment";
        }

        var taken = heirs.Select(job => found.GetValueOrDefault(job.Name)).OfType<Rename>();
        return taken.FirstOrDefault(rename => rename.Old.Service != old.Service) is { } other
            ? $"{other} and of {old.Name}: only one can hand its data over, so first destroy {other.Old.Name} or {old.Name}"
            : null;
    }

    private static bool IsService(Job job) => job is { IsGlobal: false, Requirements.IsOneTime: false };

    private static HashSet<DataPlace> DataOf(Job job) =>
        [.. job.Requirements.Data.Where(data => data.IsWritten).Select(data => data.Place)];
}
