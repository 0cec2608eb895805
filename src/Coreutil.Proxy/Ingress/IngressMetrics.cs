using Coreutil.Core.Metrics;
using Coreutil.Proxy.Control;

namespace Coreutil.Proxy.Ingress;

/// <summary>The requests of one route.</summary>
internal sealed class RouteCounts(TimeProvider time)
{
    public const int StatusClasses = 5;
    private readonly long[] _requests = new long[StatusClasses + 1];
    private long _ticks;

    public VisitCounts Visits { get; } = new(time);

    public TimeSpan Duration => TimeSpan.FromTicks(_ticks);

    public long Of(int statusClass) => _requests[statusClass];

    public void Add(int status, TimeSpan duration)
    {
        Interlocked.Increment(ref _requests[Math.Clamp(status / 100, 1, StatusClasses)]);
        Interlocked.Add(ref _ticks, duration.Ticks);
    }
}

/// <summary>Only routes make labels, because anybody can send any host and path.</summary>
internal static class IngressMetrics
{
    private const string Requests = "fleet_ingress_requests_total";
    private const string Seconds = "fleet_ingress_request_seconds_total";
    private const string Endpoints = "fleet_ingress_endpoints";

    public static RouteTotals TotalsOf(ServedRoute route)
    {
        long[] byClass = [.. Enumerable.Range(1, RouteCounts.StatusClasses).Select(route.Counts.Of)];
        return new(route.Name, byClass.Sum(), byClass[^1], (long)route.Counts.Duration.TotalMilliseconds, route.Pool.Count > 0)
        {
            Visits = route.Counts.Visits.Take(),
            Endpoints = route.Rule.Instances,
        };
    }

    public static string Write(ServedRoute[] routes, ClientCounts clients)
    {
        var text = new PrometheusText();
        text.Gauge("fleet_ingress_connections", "Open connections of clients.", clients.Open);
        text.Counter("fleet_ingress_refused_connections_total", "Connections that were past a limit.", clients.Refused);
        text.Family(Requests, MetricType.Counter, "Finished requests of the route, by the class of their status.");
        foreach (var route in routes)
        {
            for (int status = 1; status <= RouteCounts.StatusClasses; status++)
            {
                text.Sample(Requests, route.Counts.Of(status), ("route", route.Name), ("status", $"{status}xx"));
            }
        }

        text.Family(Seconds, MetricType.Counter, "The sum of the durations of those requests.");
        Array.ForEach(routes, route => text.Sample(Seconds, route.Counts.Duration.TotalSeconds, ("route", route.Name)));
        text.Family(Endpoints, MetricType.Gauge, "Healthy instances of the route, as this ingress knows them.");
        var forwarded = Array.FindAll(routes, route => route.Rule.RedirectsTo is null);
        Array.ForEach(forwarded, route => text.Sample(Endpoints, route.Pool.Count, ("route", route.Name)));
        return text.ToString();
    }
}
