using Coreutil.Core.Metrics;
using Coreutil.Etcd.Server.Proxy;

namespace Coreutil.Tests.Etcd.Server.Proxy;

public sealed class ProxyMetricsTests
{
    // The names of the metrics are those of etcd.
    [Fact]
    public void Requests_are_counted_by_method_and_result()
    {
        var metrics = new ProxyMetrics();
        foreach (string method in (string[])["PUT", "GET", "GET", "GET"])
        {
            metrics.CountRequest(method);
        }

        metrics.CountHandled("GET", 200, TimeSpan.FromSeconds(1));
        metrics.CountHandled("GET", 200, TimeSpan.FromSeconds(2));
        metrics.CountHandled("PUT", 100, TimeSpan.FromSeconds(4));
        metrics.CountDropped("GET", "no endpoint");
        metrics.CountDropped("GET", "no endpoint");
        var output = new PrometheusText();
        metrics.WriteTo(output);

        Assert.Equal(
            [
                "etcd_proxy_requests_total{method=\"GET\"} 3", "etcd_proxy_requests_total{method=\"PUT\"} 1",
                "etcd_proxy_handled_total{code=\"100\",method=\"PUT\"} 1", "etcd_proxy_handled_total{code=\"200\",method=\"GET\"} 2",
                "etcd_proxy_dropped_total{method=\"GET\",proxying_error=\"no endpoint\"} 2",
                "etcd_proxy_handling_duration_seconds_sum 7", "etcd_proxy_handling_duration_seconds_count 3",
            ],
            output.ToString().TrimEnd().Split('\n').Where(line => line[0] != '#' && !line.Contains("_bucket", StringComparison.Ordinal)));
    }
}
