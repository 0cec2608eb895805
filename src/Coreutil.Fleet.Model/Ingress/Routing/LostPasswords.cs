using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Finds the routes that a change would open. It compares addresses, so a renamed unit counts too.</summary>
public static class LostPasswords
{
    public static IEnumerable<(Job Job, Route Route)> Find(IEnumerable<Job> present, IEnumerable<Job> changed)
    {
        var routes = present.Where(job => job.Application.Site.Password is not null).SelectMany(job => job.Application.Routes);
        var guarded = new Lazy<HashSet<string>>(() => [.. routes.Select(route => route.Address)]);
        return
            from job in changed
            where job.Application.Site.Password is null
            from route in job.Application.Routes
            where guarded.Value.Contains(route.Address)
            select (job, route);
    }

    /// <summary>Returns the routes to which a plan gives a password, and whose requests now go to units without one.</summary>
    public static IEnumerable<Route> FindStillOpen(IEnumerable<Job> planned, RoutingTable table)
    {
        var present = table.Addresses.ToDictionary(one => one.Route.Address);
        var routes = planned.Where(job => job.Application.Site.Password is not null).SelectMany(job => job.Application.Routes);
        foreach (var route in routes.DistinctBy(one => one.Address))
        {
            var serving = route.ListCoveringAddresses().Select(present.GetValueOrDefault).FirstOrDefault(one => one is not null);
            bool isOpen = serving is { RedirectsTo: null } && serving.Units.All(job => job.Application.Site.Password is null);
            if (isOpen && table.Plans.FindPassword(serving!.Route) is null)
            {
                yield return route;
            }
        }
    }
}
