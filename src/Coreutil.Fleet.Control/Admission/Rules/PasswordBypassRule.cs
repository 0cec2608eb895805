using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>No route leads around a password, unless a unit with <c>RoutePassword=none</c> names that very address.</summary>
internal sealed class PasswordBypassRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        // The hosts are those of the command in both states, so that a new unit is not refused for what two others have.
        var (proposal, present) = (outcome.Proposal, outcome.Proposal.Before.Jobs);
        var old = proposal.Changed.Select(job => job.Name).Concat(proposal.Removed).Select(present.GetValueOrDefault).OfType<Job>();
        var hosts = proposal.Changed.Concat(old).SelectMany(job => job.Application.Routes).Select(route => route.Host).ToHashSet();
        if (hosts.Count == 0)
        {
            return [];
        }

        var before = new RequestMap(present.Values);
        var after = new RequestMap(outcome.Units.Values);
        var guards = after.Owners.Where(owner => owner.IsProtected && hosts.Contains(owner.Route.Host));
        return FindUncovered(before, after, outcome)
            .Concat(guards.SelectMany(guard => FindOtherHosts(guard, before, after).Concat(FindOpenPrefixes(guard, after))));
    }

    /// <summary>A protected route goes, and a wider one gets its requests.</summary>
    private static IEnumerable<Violation> FindUncovered(RequestMap before, RequestMap after, Outcome outcome) =>
        from guard in before.Owners
        where guard.IsProtected
        let heir = after.Find(guard.Route)
        where heir is { IsProtected: false } && heir.Route.Address != guard.Route.Address
        where MayHaveSamePages(guard, heir, outcome.Proposal)
        let cause = $"{guard.Route} would lose its password, because {heir.Job.Service} would get its requests"
        select Opening(guard.Route, $"{cause}: keep Route={guard.Route} in {guard.Job.Service}. {AdviseOpening(guard, heir, outcome)}");

    /// <summary>False where a copy with a password goes, such as staging below the wildcard of production, or a preview.</summary>
    private static bool MayHaveSamePages(RequestMap.Owner guard, RequestMap.Owner heir, Proposal proposal)
    {
        bool hasPreview = proposal.Before.IsOfPreview(guard.Job) || proposal.FindPreviewOf(heir.Job) is not null;
        return guard.Job.App == heir.Job.App || (guard.Route.Host == heir.Route.Host && !hasPreview);
    }

    /// <summary>A route has one service, so it can change hands only in a deployment of both.</summary>
    private static string AdviseOpening(RequestMap.Owner guard, RequestMap.Owner heir, Outcome outcome) =>
        outcome.Proposal.IsDeployment && guard.Job.App == heir.Job.App
            ? $"To open it, deploy {heir.Job.Service} too, with Route={guard.Route} and RoutePassword=none"
            : $"To open it, first deploy {guard.Job.Service} with RoutePassword=none";

    /// <summary>The program that has or had the rest of the host may serve the prefix too, and its other hosts lead there.</summary>
    private static IEnumerable<Violation> FindOtherHosts(RequestMap.Owner guard, RequestMap before, RequestMap after) =>
        from wider in after.OwnersOf(guard.Route.Host).Concat(before.OwnersOf(guard.Route.Host))
        where !wider.IsProtected && wider.Covers(guard.Route)
        from open in after.OwnedBy(wider.Job.Service)
        let request = open.Route with { Prefix = guard.Route.Prefix }
        let isMeant = open.Route.Address == request.Address && open.Job.Application.Site.IsOpenOnPurpose
        where !open.IsProtected && !isMeant && after.Find(request) == open
        let cause = $"{request} reaches {wider.Job.Service} without the password of {guard.Route}"
        let opening = $"To leave it open, give {wider.Job.Service} that line and RoutePassword=none"
        select Opening(request, $"{cause}: add Route={request} to {guard.Job.Service}. {opening}");

    private static IEnumerable<Violation> FindOpenPrefixes(RequestMap.Owner guard, RequestMap map) =>
        from inner in map.OwnersOf(guard.Route.Host)
        where inner.Job.Application.Site is { Password: null, IsOpenOnPurpose: false } && guard.Covers(inner.Route)
        let line = $"RoutePassword={guard.Job.Application.Site.Password}"
        let advice = $"add {line} to {inner.Job.Service}, or RoutePassword=none to leave it open"
        select Opening(inner.Route, $"{inner.Route} is open, although {guard.Route} has a password: {advice}");

    private static Violation Opening(Route request, string text) => new(request.Address, text) { Weight = Weight.IfNewUnlessRollback };
}
