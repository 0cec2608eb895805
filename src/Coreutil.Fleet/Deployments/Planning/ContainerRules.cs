using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments.Planning;

/// <summary>Refuses containers whose behaviour would depend on whether they happen to get the same machine.</summary>
/// <param name="planned">All units as they will be, including the changed ones.</param>
internal sealed class ContainerRules(IEnumerable<Job> changed, IEnumerable<Job> planned)
{
    public string? WhyNameIsTaken() => FindSharing(container => [container.Name])
        .Select(pair => $"{pair.Job.Name} and {pair.Other.Name} would replace each other's container {pair.Name}: change ContainerName=")
        .FirstOrDefault();

    /// <summary>A unit that is submitted alone may come before the unit that ties it, so only a deployment asks this.</summary>
    public string? WhyApart()
    {
        // The instances of one service need not meet in their network.
        var networks = FindSharing(container => container.NamedNetworks).Where(pair => pair.Job.Service != pair.Other.Service);
        return WhyApart(FindSharing(container => container.NamedVolumes), "Volume", "give each a volume of its own, with %i in a template")
            ?? WhyApart(networks, "Network", "replace the network by Port= and Connect=");
    }

    private static bool CanRun(Job job) => job is { Application.Container: not null, IsExtra: false } && !UnitName.IsTemplate(job.Name);

    private string? WhyApart(IEnumerable<(Job Job, Job Other, string Name)> pairs, string key, string alternative)
    {
        var ties = new Lazy<ILookup<string, string>>(FindTies);
        var reasons =
            from pair in pairs
            where !pair.Job.IsGlobal && !pair.Other.IsGlobal
            group pair by pair.Job.Name into own
            let tied = Dependents.Of(own.Key, name => ties.Value[name]).ToHashSet()
            from pair in own
            where !tied.Contains(pair.Other.Name)
            select $"{own.Key} shares {key}={pair.Name} with {pair.Other.Name}, but each machine has its own: "
                + $"tie them with MachineOf= in [X-Fleet], or {alternative}";
        return reasons.FirstOrDefault();
    }

    /// <summary>Links each unit with its peers and its fixed machine, in both directions.</summary>
    private ILookup<string, string> FindTies() => (
        from job in planned
        from other in job.Requirements.Peers.Append(job.Requirements.MachineId).OfType<string>()
        from link in ((string From, string To)[])[(job.Name, other), (other, job.Name)]
        select link).ToLookup(link => link.From, link => link.To);

    /// <summary>Units with <c>Conflicts=</c> never meet, so their author means them to have one each.</summary>
    private IEnumerable<(Job Job, Job Other, string Name)> FindSharing(Func<ContainerSection, IEnumerable<string>> namesOf)
    {
        Job[] own = [.. changed.Where(CanRun)];
        var users = (own.Length == 0 ? [] : planned).Where(CanRun)
            .SelectMany(job => namesOf(job.Application.Container!), (job, name) => (job, name)).ToLookup(use => use.name, use => use.job);
        return
            from job in own
            from name in namesOf(job.Application.Container!)
            from other in users[name]
            where other.Name != job.Name && !Placement.IsConflict(job, other)
            select (job, other, name);
    }
}
