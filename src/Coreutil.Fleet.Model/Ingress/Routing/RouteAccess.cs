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
    /// <summary>Those of the endpoints that run a file which a deployment is bringing.</summary>
    public string[] Updated { get; private init; } = [];

    public static RouteAccess Of(RoutedService routed, RoutingTable table)
    {
        var instances = new List<(string Endpoint, string? Secret, bool IsUpdated)>();
        foreach (var (state, endpoint) in table.FindServing(routed.Units))
        {
            if (FindRunning(state, table.Snapshot) is { } running)
            {
                instances.Add((endpoint, running.Application.Site.Password, table.Plans.IsOnNewFile(running)));
            }
        }

        string? secret = instances.Min(one => one.Secret)
            ?? routed.Units.Min(job => job.Application.Site.Password)
            ?? table.Plans.FindPassword(routed.Route);
        instances.RemoveAll(one => one.Secret is not null && one.Secret != secret);
        return new(secret, [.. instances.Select(one => one.Endpoint)])
        {
            Updated = [.. instances.Where(one => one.IsUpdated).Select(one => one.Endpoint)],
        };
    }

    /// <summary>Returns the job with the file that the instance runs. Null if that is gone, and may have had a password.</summary>
    private static Job? FindRunning(PublishedState state, RegistrySnapshot snapshot)
    {
        var job = snapshot.Jobs[state.UnitName];
        if (state.UnitHash == job.Unit.Hash)
        {
            return job;
        }

        if (snapshot.FindFile(state.UnitHash) is { } file)
        {
            return job.With(file);
        }

        // A stored registry may lack a file that still runs. The successor of a file with a password names one too, or says none.
        return job.Application.Site is { Password: null, IsOpenOnPurpose: false } ? job : null;
    }
}
