using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>
/// An ingress of 0.4.0 may join at any time. It does not see a prefix with a password, and would give its requests to a shorter route.
/// So the shorter route needs a setting that hides it too, see <see cref="RevisionMark.AddTo"/>.
/// </summary>
internal sealed class ProtectedPrefixRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var changed = RoutesOf(outcome.Changed).Select(one => one.Job.Name).ToHashSet(StringComparer.Ordinal);
        if (changed.Count == 0)
        {
            yield break;
        }

        var all = RoutesOf(outcome.Units.Values).ToList();
        var visible = all.Where(one => one.Job.Application.Site.RevisionOfIngress < SiteSettings.Revision)
            .ToLookup(one => one.Route.Address, one => one.Job);
        foreach (var (guarded, route) in all.Where(one => one.Job.Application.Site.Password is not null))
        {
            var wider = route.ListCoveringAddresses().Skip(1).SelectMany(address => visible[address]);
            foreach (var open in wider.Where(job => changed.Contains(job.Name) || changed.Contains(guarded.Name)))
            {
                string unit = changed.Contains(open.Name) ? open.Name : guarded.Name;
                string cause = $"an ingress of 0.4.0 that joins would serve {route} through the shorter route, without its password";
                yield return new($"{route.Address} {open.Service}", $"{unit}: {cause}: add RoutePassword=none to {open.Service}", unit);
            }
        }
    }

    private static IEnumerable<(Job Job, Route Route)> RoutesOf(IEnumerable<Job> jobs) =>
        jobs.Where(job => !job.IsExtra).SelectMany(job => job.Application.Routes, (job, route) => (job, route));
}
