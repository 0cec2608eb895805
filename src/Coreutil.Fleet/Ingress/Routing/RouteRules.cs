using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Refuses files by which clients could reach the wrong service. Each <c>Why…</c> returns the reason, or null.</summary>
internal static class RouteRules
{
    /// <summary>Ports count for the whole cluster, because a failover may bring any two units to one machine.</summary>
    /// <param name="planned">All units as they will be, including the changed ones.</param>
    public static string? WhyTaken(IEnumerable<Job> changed, IEnumerable<Job> planned)
    {
        Claim[] wanted = [.. changed.SelectMany(ClaimsOf)];
        var all = (wanted.Length == 0 ? [] : planned).SelectMany(ClaimsOf).DistinctBy(claim => (claim.Place, claim.Use, claim.Listener))
            .ToLookup(claim => claim.Place);
        var reasons =
            from claim in wanted
            from other in all[claim.Place]
            where other.Use != claim.Use && (other.Listener is null || claim.Listener is null || other.Listener == claim.Listener)
            select $"{claim.Unit}: {claim.Line} collides with {other.Line} of {other.Unit}: choose another one, by --set if need be";
        return reasons.FirstOrDefault();
    }

    /// <summary>A unit that is submitted alone may come before what it needs, so only a deployment asks this.</summary>
    public static string? WhyIncomplete(IEnumerable<Job> changed, IEnumerable<Job> planned, string? app, RegistrySnapshot snapshot)
    {
        var services = planned.Where(job => job.Requirements.Service.EndpointPort is not null).ToLookup(job => UnitName.Prefix(job.Name));
        foreach (var job in changed)
        {
            if (job.Application.RouteCertificate is { } secret && snapshot.CurrentSecret(secret) is null)
            {
                return $"{job.Name}: {SecretVersion.WhyMissing(secret)}";
            }

            var reasons = job.Application.Connections.Select(one => WhyUnreachable(one, services[one.Service].FirstOrDefault(), app));
            if (reasons.FirstOrDefault(reason => reason is not null) is { } unreachable)
            {
                return $"{job.Name}: {unreachable}";
            }
        }

        return null;
    }

    private static string? WhyUnreachable(Connection connection, Job? target, string? app)
    {
        if (target is null)
        {
            return $"Connect={connection} names no service with Port=: deploy that too, or give it Port=auto";
        }

        // An adopted unit has no prefix, so its name is also the short name of a file that this application lacks.
        bool isAccident = app is not null && target.App is { } owner && owner != app
            && !target.Name.StartsWith($"{owner}-", StringComparison.Ordinal);
        return isAccident ? $"Connect={connection} would reach the application {target.App}: deploy the file of this one too" : null;
    }

    private static IEnumerable<Claim> ClaimsOf(Job job)
    {
        foreach (var route in job.Application.Routes)
        {
            yield return new($"route {route.Address}", job.Service, job.Name, $"Route={route}");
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
    }

    /// <summary>A place can have only one use.</summary>
    /// <param name="Listener">Null: a port is taken on all addresses.</param>
    private sealed record Claim(string Place, string Use, string Unit, string Line, string? Listener = null);
}
