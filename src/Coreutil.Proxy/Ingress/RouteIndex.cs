using System.Net;
using System.Net.Security;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Proxy.Ingress;

/// <summary>A route with the parts that outlive a table.</summary>
internal sealed record ServedRoute(ProxyRoute Rule, BackendPool Pool, RouteCounts Counts)
{
    public string Name => Rule.Host + Rule.Prefix;
}

/// <summary>A table in the form in which requests use it. It never changes.</summary>
internal sealed class RouteIndex
{
    private readonly Dictionary<string, ServedRoute[]> _hosts;
    private readonly IPNetwork[] _trusted;

    // By their PEM. A certificate is read at its first use, and keeps its TLS sessions across tables.
    private readonly Dictionary<string, Lazy<SslStreamCertificateContext>> _loaded;
    private readonly Dictionary<string, Lazy<SslStreamCertificateContext>> _certificates;

    public RouteIndex(ProxyTable table, RouteIndex? earlier, BackendSet backends, TimeProvider time)
    {
        Table = table;
        var known = (earlier?.Routes ?? []).ToDictionary(route => route.Name);
        _hosts = table.Routes.OrderByDescending(rule => rule.Prefix.Length).GroupBy(rule => rule.Host, Serve)
            .ToDictionary(routes => routes.Key, routes => routes.ToArray(), StringComparer.OrdinalIgnoreCase);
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
            var route = known.GetValueOrDefault(rule.Host + rule.Prefix) ?? new(rule, new(time), new());
            route.Pool.Replace(backends.Select(rule.Endpoints), rule.IsDraining);
            return route with { Rule = rule };
        }
    }

    public ProxyTable Table { get; }

    public IEnumerable<ServedRoute> Routes => _hosts.Values.SelectMany(routes => routes);

    /// <summary>The longest prefix wins. It counts only in whole segments, and after Kestrel has resolved the dots of the path.</summary>
    public ServedRoute? Find(string host, PathString path) =>
        Array.Find(_hosts.GetValueOrDefault(host, []), route => path.StartsWithSegments(new(route.Rule.Prefix), StringComparison.Ordinal));

    public bool Trusts(IPAddress address) => Array.Exists(_trusted, network => network.Contains(address));

    public SslStreamCertificateContext? CertificateOf(string host) => _certificates.GetValueOrDefault(host)?.Value;

    private static Lazy<SslStreamCertificateContext> LoadLater(string pem) => new(() => HostCertificate.Load(pem));
}
