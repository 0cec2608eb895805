namespace Coreutil.Core.Metrics;

public enum MetricType
{
    Counter,
    Gauge,
    Histogram,
    Summary,
}
