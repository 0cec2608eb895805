using System.Text.Json.Serialization;

namespace Coreutil.Proxy.Control;

/// <summary>All that a proxy knows. The proxy of the next release reads it in a takeover, so fields may only be added.</summary>
public sealed record ProxyTable(ProxyRoute[] Routes, ProxyPort[] Ports)
{
    /// <summary>The chain and the key of each host, as PEM.</summary>
    public Dictionary<string, string> Certificates { get => field ?? []; init; }

    /// <summary>The HTML of each <see cref="ProxyRoute.ErrorPage"/>.</summary>
    public Dictionary<string, string> ErrorPages { get => field ?? []; init; }

    /// <summary>The thumbprint of the cluster's ACME account. Null: challenges go to the routes, like other requests.</summary>
    public string? Thumbprint { get; init; }

    /// <summary>The networks whose forwarded headers count.</summary>
    public string[] TrustedProxies { get => field ?? []; init; }

    /// <summary>A trusted proxy may begin its connections with the PROXY protocol.</summary>
    public bool AcceptsProxyProtocol { get; init; }

    public bool LogsRequests { get; init; }

    /// <summary>Load balancers should choose another ingress. This one still serves.</summary>
    public bool IsDrained { get; init; }

    /// <summary>Says in a sentence why else load balancers should choose another ingress, or is null.</summary>
    public string? Obstacle { get; init; }

    /// <summary>The value of <see cref="IngressMark.Header"/>. Null while the machine lacks the registry.</summary>
    public string? Mark { get; init; }

    /// <summary>The instances that will stop, and take new requests until their present ones have ended.</summary>
    public string[] Lingering { get => field ?? []; init; }

    /// <summary>The instances that are about to stop, each with the time after which its event streams and WebSockets end.</summary>
    public Dictionary<string, TimeSpan> Stopping { get => field ?? []; init; }

    /// <summary>The instances whose connections are reset, because they will never answer, or are no longer the primary.</summary>
    public string[] Frozen { get => field ?? []; init; }
}

/// <param name="Host">A first label of <c>*</c> stands for any one label.</param>
/// <param name="Prefix">Empty, or a path without a final slash.</param>
/// <param name="Endpoints">The healthy instances, as <c>HOST:PORT</c>.</param>
/// <param name="GetsChallenges">The cluster orders no certificate for this host, so the program may have its own ACME client.</param>
public sealed record ProxyRoute(string Host, string Prefix, bool AllowsHttp, string[] Endpoints, bool GetsChallenges = false)
{
    /// <summary>An instance finishes its requests before a voluntary stop, so clients that find no other one wait.</summary>
    public bool IsDraining { get; init; }

    /// <summary>Null if the route has no password.</summary>
    public ProxyGuard? Guard { get; init; }

    /// <summary>The host to which all requests are redirected, or null.</summary>
    public string? RedirectsTo { get; init; }

    /// <summary>No request reaches an instance.</summary>
    public bool IsInMaintenance { get; init; }

    /// <summary>The name of the page for maintenance and outages, or null.</summary>
    public string? ErrorPage { get; init; }

    public bool Compresses { get; init; }

    public bool HasAffinity { get; init; }

    /// <summary>During a deployment: the instances that have the new version.</summary>
    public string[] Updated { get => field ?? []; init; }

    public ProxyHeader[] Headers { get => field ?? []; init; }

    [JsonIgnore]
    public string[] Instances => Guard?.Endpoints ?? Endpoints;

    /// <summary>Returns the route with a password. Its instances move into the guard, so no code reaches them without it.</summary>
    public ProxyRoute GuardedBy(string users) => this with { Endpoints = [], Guard = new(users, Instances) };
}

/// <param name="Users">The lines of the secret. Without a user, or with an invalid line, the route is closed.</param>
public sealed record ProxyGuard(string Users, string[] Endpoints);

public sealed record ProxyHeader(string Name, string Value);

/// <summary>A port on the loopback interface that leads to a service.</summary>
/// <param name="Address">Null: both addresses of localhost.</param>
public sealed record ProxyPort(int Port, string[] Endpoints, string? Address = null)
{
    /// <summary>fleetd tests the way from a container with this source port. Such a connection reaches no instance.</summary>
    public const int OfProbes = 9;

    /// <inheritdoc cref="ProxyRoute.IsDraining"/>
    public bool IsDraining { get; init; }

    internal string Listener => $"{Address ?? "localhost"}:{Port}";
}

/// <param name="Table">Replaces the proxy's table. Null: it stays.</param>
/// <param name="IsTakeover">The caller is the next proxy, and wants the sockets and the table.</param>
public sealed record ProxyRequest(ProxyTable? Table = null, bool WithMetrics = false, bool IsTakeover = false, bool WithTotals = false);

/// <summary>The requests of a route since the proxy has got it.</summary>
/// <param name="Errors">The responses with a status of 500 or more.</param>
/// <param name="Milliseconds">The sum of the durations.</param>
public sealed record RouteTotals(string Route, long Requests, long Errors, long Milliseconds, bool HasInstance)
{
    public VisitTotals[] Visits { get => field ?? []; init; }

    /// <summary>The instances that get requests now.</summary>
    public string[] Endpoints { get => field ?? []; init; }

    public RouteTotals Since(RouteTotals earlier) => this with
    {
        Requests = Requests - earlier.Requests,
        Errors = Errors - earlier.Errors,
        Milliseconds = Milliseconds - earlier.Milliseconds,
    };
}

/// <summary>What the visitors of one instance have got since the last request for totals.</summary>
/// <param name="Endpoint">Empty for the visits that have reached no instance.</param>
/// <param name="ArePages">A browser has asked for a page, and not for a file or an API.</param>
/// <param name="Failed">The visitor has got an error or a part of the response, or has given up on a page.</param>
/// <param name="Unanswered">The visit hangs or was abandoned, which also a long poll does.</param>
public sealed record VisitTotals(string Endpoint, bool ArePages, long Succeeded, long Failed, long Unanswered);

/// <param name="HasRequests">Requests from before the maintenance are still under way.</param>
public sealed record RouteInMaintenance(string Address, bool HasRequests);

/// <param name="Name">The name that the proxy was started with.</param>
/// <param name="Process">Changes when another process answers, which may lack the table.</param>
/// <param name="PortErrors">Why ports of the table are not open, by <c>ADDRESS:PORT</c> or <c>localhost:PORT</c>.</param>
public sealed record ProxyStatus(string Name, int Process, Dictionary<string, string> PortErrors, string? Metrics = null)
{
    /// <summary>Those of <see cref="ProxyTable.Stopping"/> that have no request under way.</summary>
    public string[] Drained { get => field ?? []; init; }

    /// <summary>Those of <see cref="ProxyTable.Lingering"/> whose older requests have ended.</summary>
    public string[] Settled { get => field ?? []; init; }

    /// <summary>The instances that have not accepted a connection in the last seconds, or have fallen silent on an open one.</summary>
    public string[] Unreachable { get => field ?? []; init; }

    public RouteInMaintenance[] InMaintenance { get => field ?? []; init; }

    /// <summary>Empty unless the request has asked for them.</summary>
    public RouteTotals[] Totals { get => field ?? []; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(ProxyRequest))]
[JsonSerializable(typeof(ProxyStatus))]
public sealed partial class ProxyJson : JsonSerializerContext;
