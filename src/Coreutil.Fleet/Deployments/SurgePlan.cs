using System.Collections.Immutable;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>Names the extra instances of <c>deploy --surge</c>. It refuses one that cannot work, before anything changes.</summary>
internal static class SurgePlan
{
    private const int LowestPort = 1024;

    /// <summary>Returns an extra instance for each template whose running instances the steps replace.</summary>
    public static (ImmutableArray<string> Extras, string? Refusal) Plan(
        RegistrySnapshot snapshot, ImmutableArray<DeployStep> steps, IReadOnlyDictionary<string, StoredUnit> files, DeployPace pace)
    {
        if (WhyNotOffered(snapshot, pace) is { } refusal)
        {
            return ([], refusal);
        }

        var state = Surge.WithoutExtras(ClusterState.Of(snapshot)) with { Handovers = ClusterState.HandoversOf(steps) };
        var forecast = new StepForecast(state);
        var followers = FindFollowers(state, steps, files);
        string[] taken = [.. snapshot.BrokenJobs.Keys, .. state.Jobs.Keys, .. files.Keys];
        var extras = new OrderedDictionary<string, string>(StringComparer.Ordinal);
        foreach (var step in steps.Where(step => !step.IsCheck))
        {
            var file = FileOf(step, files);
            var old = state.Jobs.GetValueOrDefault(step.Unit);
            var changed = (old ?? Job.Planned(step.Unit, file, step.Target)).With(file);
            if (old is not null && !step.IsDemoting && CanSurge(old) && CanSurge(changed))
            {
                bool isFirst = !extras.TryGetValue(old.Service, out string? name);
                extras[old.Service] = name ??= ChooseName(old.Service, [.. taken, .. extras.Values]);
                string? follower = followers[old.Name].FirstOrDefault();
                string? obstacle = WhyPointless(old, name, state, follower) ?? WhyPointless(changed, name, state, follower);
                obstacle ??= isFirst ? Place(name, file, step, forecast) : null;
                if (obstacle is not null)
                {
                    return ([], $"{step.Unit} cannot have an extra instance, because {obstacle}: deploy it without --surge");
                }
            }

            if (forecast.Apply(step, step.WasSticky ? changed.AsSticky() : changed).Loss is { } loss)
            {
                return ([], $"{loss} beside {string.Join(", ", extras.Values)}, which --surge adds: deploy without --surge");
            }
        }

        return ([.. extras.Values], null);
    }

    /// <summary>
    /// Returns the name with the next number above those of the template's instances. The numbers may be ports, so it passes over those
    /// that other templates use, and turns back at the highest port.
    /// </summary>
    public static string ChooseName(string template, IReadOnlyCollection<string> units)
    {
        string[] own = [.. units.Where(unit => UnitName.Template(unit) == template && InstanceNumber.Of(unit) < int.MaxValue)];
        string highest = own.MaxBy(InstanceNumber.Of) ?? template;
        int start = InstanceNumber.Of(highest) ?? 0;
        var taken = own.Concat(units.Where(unit => InstanceNumber.Of(unit) >= LowestPort)).Select(InstanceNumber.Of).ToHashSet();
        var above = Enumerable.Range(start + 1, (start <= ushort.MaxValue ? ushort.MaxValue : int.MaxValue) - start);
        var below = Enumerable.Range(0, start).Select(distance => start - distance);
        int free = above.Concat(below).First(number => !taken.Contains(number));
        return InstanceNumber.NameOf(template, free, InstanceNumber.PaddingOf(highest));
    }

    /// <summary>A second timer or command would do its work twice, and a global unit has no free machine.</summary>
    public static bool CanSurge(Job job) =>
        job is { TargetState: TargetState.Launched, IsGlobal: false, Requirements.IsOneTime: false }
        && UnitName.IsInstance(job.Name) && UnitName.Suffix(job.Name) == "service";

    private static StoredUnit FileOf(DeployStep step, IReadOnlyDictionary<string, StoredUnit> files) =>
        files.GetValueOrDefault(step.Unit) ?? files[Instance.ServiceOf(step.Unit)];

    private static string? WhyNotOffered(RegistrySnapshot snapshot, DeployPace pace)
    {
        if (snapshot.Machines.Values.FirstOrDefault(machine => machine.Revision < ApplicationSettings.Revision) is { } old)
        {
            return $"the fleetd of Machine({old.Id}) is too old for --surge: upgrade it, or deploy without --surge";
        }

        return pace.Batch > 1 ? "--surge replaces one instance at a time: leave out --batch" : null;
    }

    /// <summary>Returns the units that cannot do without another one, before or after the deployment, by the name of that one.</summary>
    private static ILookup<string, string> FindFollowers(
        ClusterState state, ImmutableArray<DeployStep> steps, IReadOnlyDictionary<string, StoredUnit> files)
    {
        var coming = steps.Select(step => Job.Planned(step.Unit, FileOf(step, files), step.Target));
        return state.Jobs.Values.Concat(coming).Where(job => job.TargetState != TargetState.Inactive)
            .SelectMany(job => Dependency.UnitsOf(job, DependencyKinds.Tie), (job, needed) => (Needed: needed, job.Name))
            .ToLookup(pair => pair.Needed, pair => pair.Name, StringComparer.Ordinal);
    }

    /// <summary>Returns why a unit with the same file and another name could not stand in for the instance, or null.</summary>
    /// <param name="follower">A unit that cannot do without the instance, or null.</param>
    public static string? WhyPointless(Job instance, string name, ClusterState state, string? follower)
    {
        var own = instance.Requirements;
        var extra = UnitText.ReadRequirements(name, UnitText.Read(instance.Unit.Text));
        if (own.IsSticky)
        {
            return $"{own.StickySetting} ties it to the data on its machine";
        }

        if (follower is not null)
        {
            return $"{follower} is tied to it, and {name} would have no such unit";
        }

        var partners = own.Peers.Except(extra.Peers).Concat(own.Needs.Except(extra.Needs).Where(state.Jobs.ContainsKey));
        if (partners.FirstOrDefault() is { } partner)
        {
            return $"it is tied to {partner}, and {name} would have no such unit";
        }

        bool sharesKey = own.Service.Key is not null && own.Service.Key == extra.Service.Key;
        return sharesKey ? $"both would need the key of Announce={own.Service.Key}, which has no %i" : extra.FindContradiction();
    }

    /// <summary>Adds the extra instance to the forecast. Returns why it gets no place of its own, or null.</summary>
    private static string? Place(string name, StoredUnit file, DeployStep step, StepForecast forecast)
    {
        var extra = Job.Planned(name, file, TargetState.Launched);
        if (forecast.WhyNowhere(extra) is { } reasons)
        {
            return $"no machine fits {name} ({reasons})";
        }

        var effect = forecast.Apply(step with { Unit = name, From = null }, extra);
        return effect.Stops is [var displaced, ..] ? $"{name} would displace {displaced}" : null;
    }
}
