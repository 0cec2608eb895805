using System.Globalization;
using Coreutil.Core.Metrics;

namespace Coreutil.Etcd.Server.Metrics;

/// <summary>A Prometheus histogram of durations. Each bucket is twice as wide as the one before.</summary>
internal sealed class Histogram(string name, string help, double firstBucketSeconds, int buckets)
{
    private readonly Lock _lock = new();
    private readonly long[] _counts = new long[buckets];
    private long _count;
    private double _sum;

    public void Observe(TimeSpan took)
    {
        double seconds = took.TotalSeconds;
        lock (_lock)
        {
            _count++;
            _sum += seconds;
            // A Prometheus bucket includes all smaller ones. WriteSamples computes these sums.
            double limit = firstBucketSeconds;
            int bucket = 0;
            for (; bucket < _counts.Length && seconds > limit; bucket++)
            {
                limit *= 2;
            }

            if (bucket < _counts.Length)
            {
                _counts[bucket]++;
            }
        }
    }

    public void WriteTo(PrometheusText output)
    {
        WriteFamily(output);
        WriteSamples(output);
    }

    public void WriteFamily(PrometheusText output) => output.Family(name, MetricType.Histogram, help);

    /// <summary>Histograms with the same name share one <see cref="WriteFamily"/>, and differ in their labels.</summary>
    public void WriteSamples(PrometheusText output, params ReadOnlySpan<(string Name, string Value)> labels)
    {
        lock (_lock)
        {
            double limit = firstBucketSeconds;
            long below = 0;
            foreach (long count in _counts)
            {
                below += count;
                output.Sample($"{name}_bucket", below, [.. labels, ("le", limit.ToString(CultureInfo.InvariantCulture))]);
                limit *= 2;
            }

            output.Sample($"{name}_bucket", _count, [.. labels, ("le", "+Inf")]);
            output.Sample($"{name}_sum", _sum, labels);
            output.Sample($"{name}_count", _count, labels);
        }
    }
}
