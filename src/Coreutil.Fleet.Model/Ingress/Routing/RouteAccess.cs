using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>
/// The password of a route, and the instances behind it. In a deployment the units have several files, and an instance may still run an
/// earlier one than its job names. The route has a password if any of these has one, and no instance is reached with that of another.
/// </summary>
/// <param name="Secret">Null if the route is open.</param>
public sealed record RouteAccess(string? Secret, string[] Endpoints)
{
    public static RouteAccess Of(RoutedService routed, RoutingTable table)
    {
        var instances = new List<(string Endpoint, string? Secret)>();
        foreach (var (state, endpoint) in table.FindServing(routed.Units))
        {
            if (FindRunning(state, table.Snapshot) is { } running)
            {
                instances.Add((endpoint, running.Application.Site.Password));
            }
        }

        string? secret = instances.Min(one => one.Secret) ?? routed.Units.Min(job => job.Application.Site.Password);
        return new(secret, [.. instances.Where(one => one.Secret is null || one.Secret == secret).Select(one => one.Endpoint)]);
    }

    /// <summary>Returns the job with the file that the instance runs. Null if that is gone, and may have had a password.</summary>
    private static Job? FindRunning(PublishedState state, RegistrySnapshot snapshot)
    {
        var job = snapshot.Jobs[state.UnitName];
        if (state.UnitHash == job.Unit.Hash)
        {
            return job;
        }

        string? text = snapshot.UnitFiles.TryGetValue(state.UnitHash, out string? stored) ? RegistryJson.ReadUnit(stored) : null;
        if (text is not null)
        {
            return job.With(new(state.UnitHash, text));
        }

        // A leader of 0.4.0 removes files that still run. The successor of a file with a password names one too, or says none.
        return job.Application.Site is { Password: null, IsOpenOnPurpose: false } ? job : null;
    }
}
