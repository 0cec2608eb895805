using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>Warns of the routes that lead around a password. They may be meant, so none is refused.</summary>
internal sealed class PasswordBypassRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var present = outcome.Proposal.Before.Jobs;
        var old = outcome.Changed.Select(job => job.Name).Concat(outcome.Proposal.Removed).Select(present.GetValueOrDefault).OfType<Job>();
        var hosts = outcome.Changed.Concat(old).SelectMany(job => job.Application.Routes).Select(route => route.Host).ToHashSet();
        if (hosts.Count == 0)
        {
            return [];
        }

        var before = new RequestMap(present.Values);
        var after = new RequestMap(outcome.Units.Values);
        var guards = after.Owners.Where(owner => owner.IsProtected && hosts.Contains(owner.Route.Host));
        return FindUncovered(before, after)
            .Concat(guards.SelectMany(guard => FindOtherHosts(guard, before, after).Concat(FindOpenPrefixes(guard, after))))
            .Distinct()
            .Select(text => new Violation(text, text) { Weight = Weight.Warning });
    }

    /// <summary>A protected route goes, and a wider one gets its requests.</summary>
    private static IEnumerable<string> FindUncovered(RequestMap before, RequestMap after) =>
        from guard in before.Owners
        where guard.IsProtected
        let heir = after.Find(guard.Route)
        where heir is { IsProtected: false } && heir.Route.Address != guard.Route.Address
        select $"{guard.Route} loses its password, because {heir.Job.Service} gets its requests: keep that Route= if it must stay closed";

    /// <summary>The program that has or had the rest of the host may serve the prefix too, and its other hosts lead there.</summary>
    private static IEnumerable<string> FindOtherHosts(RequestMap.Owner guard, RequestMap before, RequestMap after) =>
        from wider in after.OwnersOf(guard.Route.Host).Concat(before.OwnersOf(guard.Route.Host))
        where !wider.IsProtected && wider.Covers(guard.Route)
        from open in after.OwnedBy(wider.Job.Service)
        let request = open.Route with { Prefix = guard.Route.Prefix }
        where !open.IsProtected && after.Find(request) == open
        select $"{request} reaches {wider.Job.Service} without the password of {guard.Route}: add Route={request} to {guard.Job.Service}";

    private static IEnumerable<string> FindOpenPrefixes(RequestMap.Owner guard, RequestMap map) =>
        from inner in map.OwnersOf(guard.Route.Host)
        where inner.Job.Application.Site is { Password: null, IsOpenOnPurpose: false } && guard.Covers(inner.Route)
        select $"{inner.Route} is open, although {guard.Route} has a password: add RoutePassword= to {inner.Job.Service}";
}
