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

    /// <summary>Writes the same values under a second name.</summary>
    public void WriteAs(PrometheusText output, string otherName)
    {
        output.Family(otherName, MetricType.Histogram, help);
        Write(output, otherName, []);
    }

    public void WriteFamily(PrometheusText output) => output.Family(name, MetricType.Histogram, help);

    /// <summary>Histograms with the same name share one <see cref="WriteFamily"/>, and differ in their labels.</summary>
    public void WriteSamples(PrometheusText output, params ReadOnlySpan<(string Name, string Value)> labels) => Write(output, name, labels);

    private void Write(PrometheusText output, string family, ReadOnlySpan<(string Name, string Value)> labels)
    {
        lock (_lock)
        {
            double limit = firstBucketSeconds;
            long below = 0;
            foreach (long count in _counts)
            {
                below += count;
                output.Sample($"{family}_bucket", below, [.. labels, ("le", limit.ToString(CultureInfo.InvariantCulture))]);
                limit *= 2;
            }

            output.Sample($"{family}_bucket", _count, [.. labels, ("le", "+Inf")]);
            output.Sample($"{family}_sum", _sum, labels);
            output.Sample($"{family}_count", _count, labels);
        }
    }
}
