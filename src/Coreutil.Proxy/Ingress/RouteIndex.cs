using System.Net;
using System.Net.Security;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Sites;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Proxy.Ingress;

/// <summary>A table in the form in which requests use it. It never changes.</summary>
internal sealed class RouteIndex
{
    private readonly Dictionary<string, ServedRoute[]> _hosts;
    private readonly Dictionary<string, ServedRoute[]> _guarded;
    private readonly IPNetwork[] _trusted;

    // By their PEM. A certificate is read at its first use, again after a failure, and keeps its TLS sessions across tables.
    private readonly Dictionary<string, Lazy<SslStreamCertificateContext>> _loaded;
    private readonly Dictionary<string, Lazy<SslStreamCertificateContext>> _certificates;

    public RouteIndex(ProxyTable table, RouteIndex? earlier, BackendSet backends, TimeProvider time)
    {
        Table = table;
        var known = (earlier?.Routes ?? []).ToDictionary(route => route.Name);
        _hosts = table.Routes.OrderByDescending(rule => rule.Prefix.Length).GroupBy(rule => rule.Host, Serve)
            .ToDictionary(routes => routes.Key, routes => routes.ToArray(), StringComparer.OrdinalIgnoreCase);
        _guarded = Routes.Where(route => route.Rule.Guard is not null).GroupBy(route => route.Rule.Host)
            .ToDictionary(routes => routes.Key, routes => routes.ToArray());
        foreach (string removed in known.Keys.Except(Routes.Select(route => route.Name)))
        {
            known[removed].Pool.Close();
        }

        _trusted = [.. table.TrustedProxies.Select(text => IPNetwork.Parse(text))];
        var loaded = earlier?._loaded ?? [];
        _loaded = table.Certificates.Values.Distinct().ToDictionary(pem => pem, pem => loaded.GetValueOrDefault(pem) ?? LoadLater(pem));
        _certificates = table.Certificates.ToDictionary(host => host.Key, host => _loaded[host.Value], StringComparer.OrdinalIgnoreCase);

        ServedRoute Serve(ProxyRoute rule)
        {
            var route = known.GetValueOrDefault(rule.Host + rule.Prefix) ?? new(rule, new(time), new(time), new());
            var pool = route.Pool;
            if (rule.Guard is not null && route.Rule.Guard is null)
            {
                // The requests that wait in the pool have shown no password, so they must not get the next instance.
                pool.Replace([], isDraining: false);
                pool.Close();
                pool = new(time);
            }

            pool.Replace(backends.Select(rule.Instances), rule.IsDraining, backends.Select(rule.Updated));
            route.Door.Set(isClosed: rule.IsInMaintenance);
            return new(rule, pool, route.Counts, route.Door) { ErrorPage = table.ErrorPages.GetValueOrDefault(rule.ErrorPage ?? "") };
        }
    }

    public ProxyTable Table { get; }

    public IEnumerable<ServedRoute> Routes => _hosts.Values.SelectMany(routes => routes);

    /// <summary>The longest prefix wins. It counts only in whole segments, and after Kestrel has resolved the dots of the path.</summary>
    public ServedRoute? Find(string host, PathString path)
    {
        foreach (var route in OfHost(_hosts, host) ?? [])
        {
            if (path.StartsWithSegments(new(route.Rule.Prefix), StringComparison.Ordinal))
            {
                return route;
            }
        }

        return null;
    }

    /// <summary>Returns the users of the chosen route, and of each other one of its host that the target may mean.</summary>
    public UserList[] FindGuards(ServedRoute chosen, string target) =>
        _guarded.TryGetValue(chosen.Rule.Host, out var routes) ? GuardsAmong(routes, chosen, new(target.Split('?')[0])) : [];

    public bool Trusts(IPAddress address) => _trusted.Length > 0 && Array.Exists(_trusted, network => network.Contains(address));

    public SslStreamCertificateContext? CertificateOf(string host) => OfHost(_certificates, host)?.Value;

    private static UserList[] GuardsAmong(ServedRoute[] guarded, ServedRoute chosen, LoosePath path) =>
        [.. guarded.Where(route => route == chosen || route.MayBeMeant(path, chosen)).Select(route => route.Users!)];

    /// <summary>An exact host goes first. A wildcard stands for one label, as in a certificate.</summary>
    private static T? OfHost<T>(Dictionary<string, T> byHost, string host)
    {
        if (byHost.TryGetValue(host, out var exact))
        {
            return exact;
        }

        int label = host.TakeWhile(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_').Count();
        return label == 0 ? default : byHost.GetValueOrDefault($"*{host[label..]}");
    }

    private static Lazy<SslStreamCertificateContext> LoadLater(string pem) =>
        new(() => HostCertificate.Load(pem), LazyThreadSafetyMode.PublicationOnly);
}
