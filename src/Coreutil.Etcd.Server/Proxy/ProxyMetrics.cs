using System.Collections.Concurrent;
using System.Globalization;
using Coreutil.Core.Metrics;
using Coreutil.Etcd.Server.Metrics;

namespace Coreutil.Etcd.Server.Proxy;

/// <summary>The metrics of a proxy, with upstream etcd's names.</summary>
internal sealed class ProxyMetrics
{
    private readonly ConcurrentDictionary<string, long> _requests = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<(int Status, string Method), long> _handled = new();
    private readonly ConcurrentDictionary<(string Method, string Cause), long> _dropped = new();
    private readonly Histogram _durations = new("etcd_proxy_handling_duration_seconds", "Bucketed histogram of handling time (s) of successful events (non-watches), by method.", 0.0005, 13);

    public void CountRequest(string method) => _requests.AddOrUpdate(Known(method), 1, (_, count) => count + 1);

    public void CountDropped(string method, string cause) => _dropped.AddOrUpdate((Known(method), cause), 1, (_, count) => count + 1);

    public void CountHandled(string method, int status, TimeSpan took)
    {
        _handled.AddOrUpdate((status, Known(method)), 1, (_, count) => count + 1);
        _durations.Observe(took);
    }

    /// <summary>Counts unknown methods together. A client may send any word as a method, and each one would stay in memory for ever.</summary>
    private static string Known(string method) => method is "GET" or "HEAD" or "PUT" or "POST" or "DELETE" or "OPTIONS" ? method : "other";

    public void WriteTo(PrometheusText output)
    {
        output.Family("etcd_proxy_requests_total", MetricType.Counter, "Counter requests incoming by method.");
        foreach (var (method, count) in _requests.OrderBy(entry => entry.Key, StringComparer.Ordinal))
        {
            output.Sample("etcd_proxy_requests_total", count, ("method", method));
        }

        output.Family("etcd_proxy_handled_total", MetricType.Counter, "Counter of requests fully handled (by authoratitave servers)");
        foreach (var ((status, method), count) in _handled.OrderBy(entry => entry.Key))
        {
            output.Sample("etcd_proxy_handled_total", count, ("code", status.ToString(CultureInfo.InvariantCulture)), ("method", method));
        }

        output.Family("etcd_proxy_dropped_total", MetricType.Counter, "Counter of requests dropped on the proxy.");
        foreach (var ((method, cause), count) in _dropped.OrderBy(entry => entry.Key))
        {
            output.Sample("etcd_proxy_dropped_total", count, ("method", method), ("proxying_error", cause));
        }

        _durations.WriteTo(output);
    }
}
