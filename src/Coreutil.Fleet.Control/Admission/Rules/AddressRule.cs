using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>
/// A route or a port leads to one service. Ports count for the whole cluster, because a failover may bring any two units to one machine.
/// </summary>
internal sealed class AddressRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        Claim[] wanted = [.. ClaimsOf(outcome.Changed)];
        if (wanted.Length == 0)
        {
            return [];
        }

        var all = ClaimsOf(outcome.Units.Values).ToLookup(claim => claim.Place);
        return
            from claim in wanted
            from other in all[claim.Place]
            where other.Use != claim.Use && (other.Listener is null || claim.Listener is null || other.Listener == claim.Listener)
            let text = $"{claim.Unit}: {claim.Line} collides with {other.Line} of {other.Unit}: choose another one, by --set if need be"
            select new Violation($"{claim.Place} {claim.Use} {other.Use}", text, claim.Unit);
    }

    private static IEnumerable<Claim> ClaimsOf(IEnumerable<Job> jobs) =>
        jobs.SelectMany(job => ClaimsOf(job)).DistinctBy(claim => (claim.Place, claim.Use, claim.Listener));

    public static IEnumerable<Claim> ClaimsOf(Job job)
    {
        foreach (var route in job.Application.Routes)
        {
            yield return new($"route {route.Address}", job.Service, job.Name, $"Route={route}");
        }

        var site = job.Application.Site;
        foreach (var redirect in site.Redirects)
        {
            yield return new($"route {redirect.Address}", $"to {site.MainHost}", job.Name, $"RouteRedirect={redirect.Host}");
        }

        foreach (var route in job.Application.Routes.Concat(site.Redirects))
        {
            if (job.Application.RouteCertificate is { } secret)
            {
                yield return new($"host {route.Host}", secret, job.Name, $"RouteCertificate={secret}");
            }
        }

        foreach (var connection in job.Application.Connections)
        {
            yield return new($"port {connection.Port}", $"to {connection.Service}", job.Name, $"Connect={connection}", connection.Listener);
        }

        foreach (int published in job.Application.Container?.PublishedPorts ?? [])
        {
            yield return new($"port {published}", job.Service, job.Name, $"PublishPort={published}");
        }

        // The port of a container is its inner one.
        if (job.Requirements.Service.EndpointPort is { } port and not ServiceSettings.OwnPort && !job.Application.HasOwnNetwork)
        {
            yield return new($"port {port}", job.Service, job.Name, $"Port={port}");
        }

        if (job.Requirements.Service.PrimaryPort is { } second && !job.Application.HasOwnNetwork)
        {
            yield return new($"port {second}", job.Service, job.Name, $"port {second} of CheckPrimary=");
        }

        foreach (int further in job.Application.HasOwnNetwork ? [] : job.Application.PrivatePorts)
        {
            yield return new($"port {further}", job.Service, job.Name, $"PrivatePorts={further}");
        }
    }

    /// <summary>A place can have only one use.</summary>
    /// <param name="Listener">Null: a port is taken on all addresses.</param>
    public sealed record Claim(string Place, string Use, string Unit, string Line, string? Listener = null);
}
