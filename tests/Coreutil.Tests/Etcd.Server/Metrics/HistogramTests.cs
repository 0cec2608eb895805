using Coreutil.Core.Metrics;
using Coreutil.Etcd.Server.Metrics;

namespace Coreutil.Tests.Etcd.Server.Metrics;

public sealed class HistogramTests
{
    // Prometheus's text format: the count of each bucket includes all smaller buckets.
    [Theory]
    [InlineData(null, "", "")]
    [InlineData("GET", "method=\"GET\",", "{method=\"GET\"}")]
    public void Durations_are_counted_in_buckets_of_doubled_size(string? method, string first, string only)
    {
        var histogram = new Histogram("took", "How long.", firstBucketSeconds: 0.25, buckets: 3);
        foreach (double seconds in (double[])[0.25, 0.5, 1, 8])
        {
            histogram.Observe(TimeSpan.FromSeconds(seconds));
        }

        var output = new PrometheusText();
        histogram.WriteFamily(output);
        histogram.WriteSamples(output, method is null ? [] : [("method", method)]);

        Assert.Equal(
            $$"""
            # HELP took How long.
            # TYPE took histogram
            took_bucket{{{first}}le="0.25"} 1
            took_bucket{{{first}}le="0.5"} 2
            took_bucket{{{first}}le="1"} 3
            took_bucket{{{first}}le="+Inf"} 4
            took_sum{{only}} 9.75
            took_count{{only}} 4

            """,
            output.ToString());
    }
}
