using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Finds the routes that a change would open. It compares addresses, so a renamed unit counts too.</summary>
internal static class LostPasswords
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
}
