using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Sites;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Proxy.Ingress;

/// <summary>A route of one table. Its pool, its counts and its door outlive that table.</summary>
internal sealed class ServedRoute(ProxyRoute rule, BackendPool pool, RouteCounts counts, RouteDoor door)
{
    public ProxyRoute Rule => rule;

    public BackendPool Pool => pool;

    public RouteCounts Counts => counts;

    public RouteDoor Door => door;

    /// <summary>The HTML for the visitors whom no instance serves, or null.</summary>
    public string? ErrorPage { get; init; }

    public string Name => rule.Host + rule.Prefix;

    /// <summary>Null if the route has no password.</summary>
    public UserList? Users => rule.Guard is null ? null : field ??= new(rule.Guard.Users);

    private ProxyHeader[] HeadersOfErrors => field ??= Array.FindAll(rule.Headers, header => !CacheHeaders.GivesLifetime(header));

    private LoosePath LoosePrefix => field ??= new(rule.Prefix);

    /// <summary>True if a program could take the path for one of this route, although the ingress has chosen another route.</summary>
    public bool MayBeMeant(LoosePath path, ServedRoute chosen) =>
        path.MayLeadAnywhere || (path.StartsWith(LoosePrefix) && LoosePrefix.StartsWith(chosen.LoosePrefix));

    /// <summary>Replaces the program's headers of the same names. An error gets no lifetime, because it would outlast its cause.</summary>
    public void SetHeaders(HttpResponse response)
    {
        var headers = response.StatusCode >= StatusCodes.Status400BadRequest ? HeadersOfErrors : rule.Headers;
        foreach (var header in headers)
        {
            response.Headers.Remove(header.Name);
        }

        foreach (var header in headers)
        {
            response.Headers.Append(header.Name, header.Value);
        }
    }
}
