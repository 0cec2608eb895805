using System.Collections.Immutable;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>Names the extra instances of a deployment. It refuses one that cannot work, before anything changes.</summary>
internal static class SurgePlan
{
    private const int LowestPort = 1024;

    /// <summary>Returns the plan with an extra instance for the running units that its steps replace.</summary>
    /// <param name="isAsked">The command has <c>--surge</c>, so templates get one also without <c>Surge=true</c>.</param>
    /// <param name="remarks">Gets a sentence for each unit that must do without the stand-in that its file asks for.</param>
    public static (DeployPlan Plan, string? Refusal) AddTo(
        DeployPlan plan, RegistrySnapshot snapshot, IReadOnlyDictionary<string, StoredUnit> files, bool isAsked, List<string> remarks)
    {
        if (isAsked && WhyNotOffered(plan.Pace) is { } refusal)
        {
            return (plan, refusal);
        }

        if (!isAsked && !plan.Steps.DistinctBy(step => step.To).Any(step => After(step, FileOf(step, files)).Requirements.AllowsSurge))
        {
            return (plan, null);
        }

        var state = Surge.WithoutExtras(ClusterState.Of(snapshot)) with { Handovers = ClusterState.HandoversOf(plan.Steps) };
        var forecast = new StepForecast(state);
        var followers = FindFollowers(state, plan.Steps, files);
        string[] taken = [.. snapshot.BrokenJobs.Keys, .. state.Jobs.Keys, .. files.Keys];
        var extras = new OrderedDictionary<string, string>(StringComparer.Ordinal);
        var standIns = new List<string>();
        foreach (var step in plan.Steps.Where(step => !step.IsCheck))
        {
            var file = FileOf(step, files);
            var old = state.Jobs.GetValueOrDefault(step.Unit);
            var changed = old?.With(file) ?? Job.Deployed(step.Unit, file, step.Target);
            changed = step.WasSticky ? changed.AsSticky() : changed;
            string cause = isAsked && !changed.Requirements.AllowsSurge ? "--surge" : "Surge=true";
            if (old is not null && !step.IsDemoting && Add(step, old, changed) is { } obstacle)
            {
                return (plan, $"{step.Unit} cannot have an extra instance, because {obstacle}: deploy it without {cause}");
            }

            if (forecast.Apply(step, changed).Loss is { } loss)
            {
                string added = string.Join(", ", extras.Values.Concat(standIns.Select(StandIn.NameOf)));
                return (plan, $"{loss} beside {added}, which {cause} adds: deploy without {cause}");
            }
        }

        plan = isAsked || extras.Count > 0 ? plan with { Surge = [.. extras.Values] } : plan;
        return (standIns.Count > 0 ? plan with { StandIns = [.. standIns] } : plan, null);

        string? Add(DeployStep step, Job old, Job changed)
        {
            if (StandIn.IsWanted(changed))
            {
                return CanHaveStandIn(old) ? AddStandIn(step, old, changed) : null;
            }

            bool isWanted = isAsked || changed.Requirements.AllowsSurge;
            return isWanted && CanSurge(old) && CanSurge(changed) ? AddNumber(step, old, changed) : null;
        }

        string? AddStandIn(DeployStep step, Job old, Job changed)
        {
            if (WhyNotBeside(old, changed, state) is { } reason)
            {
                remarks.Add($"{old.Name} stops before its new version starts, because {reason}.");
                return null;
            }

            standIns.Add(old.Name);
            var standIn = StandIn.Of(changed, deployment: 1);
            string? badName = taken.Contains(standIn.Name) ? $"another unit has the name {standIn.Name}" : UnitName.Refusal(standIn.Name);
            return badName ?? Place(standIn.Name, standIn.Unit, step, forecast);
        }

        string? AddNumber(DeployStep step, Job old, Job changed)
        {
            bool isFirst = !extras.TryGetValue(old.Service, out string? name);
            extras[old.Service] = name ??= ChooseName(old.Service, [.. taken, .. extras.Values]);
            string? follower = followers[old.Name].FirstOrDefault();
            string? obstacle = WhyPointless(old, name, state, follower) ?? WhyPointless(changed, name, state, follower);
            return obstacle ?? (isFirst ? Place(name, changed.Unit, step, forecast) : null);
        }
    }

    /// <summary>Returns the step's unit with a file. A unit that was sticky stays so during the deployment.</summary>
    public static Job After(DeployStep step, StoredUnit file)
    {
        var job = Job.Deployed(step.Unit, file, step.Target);
        return step.WasSticky ? job.AsSticky() : job;
    }

    public static bool CanHaveStandIn(Job job) =>
        job is { TargetState: TargetState.Launched, TargetMachine: not null, Requirements.IsOneTime: false };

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

    /// <summary>A second timer or command would do its work twice, a global unit has no free machine, and a primary has standbys.</summary>
    public static bool CanSurge(Job job) =>
        job is { TargetState: TargetState.Launched, IsGlobal: false, Requirements: { IsOneTime: false, Service.HasPrimary: false } }
        && UnitName.IsInstance(job.Name) && UnitName.Suffix(job.Name) == "service";

    private static StoredUnit FileOf(DeployStep step, IReadOnlyDictionary<string, StoredUnit> files) =>
        files.GetValueOrDefault(step.Unit) ?? files[Instance.ServiceOf(step.Unit)];

    /// <summary>Returns why this one change must not run beside the old version, or null.</summary>
    private static string? WhyNotBeside(Job old, Job changed, ClusterState state)
    {
        // The record does not bind a stand-in, so it would serve from an empty directory.
        if (DataPull.WhyBarred(changed, old.TargetMachine!, state) is not null)
        {
            return "its new file names data on another machine";
        }

        return ChangesOwner(old, changed) ? "the owner of its directories changes" : null;
    }

    /// <summary>True if the start of the new version would take the directories away from the old one.</summary>
    private static bool ChangesOwner(Job old, Job changed)
    {
        var before = new UnitFile(UnitText.Read(old.Unit.Text));
        var after = new UnitFile(UnitText.Read(changed.Unit.Text));
        string[] settings = ["User", "Group", "DynamicUser"];
        return StandIn.OwnsDirectories(before) && settings.Any(name => before.Value("Service", name) != after.Value("Service", name));
    }

    private static string? WhyNotOffered(DeployPace pace) =>
        pace.Batch > 1 ? "--surge replaces one instance at a time: leave out --batch" : null;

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
