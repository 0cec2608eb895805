using System.Globalization;
using System.Text;

namespace Coreutil.Core.Metrics;

/// <summary>
/// Collects an answer to /metrics in Prometheus' text format. Only the values of labels are escaped, so names and help texts must not come
/// from a user.
/// </summary>
public sealed class PrometheusText
{
    public const string ContentType = "text/plain; version=0.0.4";

    private readonly StringBuilder _text = new();

    /// <summary>Writes a counter that has one sample without labels.</summary>
    public void Counter(string name, string help, double value)
    {
        Family(name, MetricType.Counter, help);
        Sample(name, value);
    }

    /// <summary>Writes a gauge that has one sample without labels.</summary>
    public void Gauge(string name, string help, double value)
    {
        Family(name, MetricType.Gauge, help);
        Sample(name, value);
    }

    /// <summary>Begins a metric. All its samples must follow before the next metric begins.</summary>
    public void Family(string name, MetricType type, string? help = null)
    {
        if (help is not null)
        {
            _text.Append(CultureInfo.InvariantCulture, $"# HELP {name} {help}\n");
        }

        _text.Append(CultureInfo.InvariantCulture, $"# TYPE {name} {WireName(type)}\n");
    }

    public void Sample(string name, double value, params ReadOnlySpan<(string Name, string Value)> labels)
    {
        _text.Append(name);
        char separator = '{';
        foreach (var label in labels)
        {
            _text.Append(CultureInfo.InvariantCulture, $"{separator}{label.Name}=\"{Escape(label.Value)}\"");
            separator = ',';
        }

        if (!labels.IsEmpty)
        {
            _text.Append('}');
        }

        _text.Append(CultureInfo.InvariantCulture, $" {value}\n");
    }

    public byte[] ToUtf8() => Encoding.UTF8.GetBytes(ToString());

    public override string ToString() => _text.ToString();

    private static string WireName(MetricType type) => type switch
    {
        MetricType.Counter => "counter",
        MetricType.Gauge => "gauge",
        MetricType.Histogram => "histogram",
        MetricType.Summary => "summary",
        _ => throw new ArgumentOutOfRangeException(nameof(type)),
    };

    private static string Escape(string value) => value
        .Replace("\\", "\\\\", StringComparison.Ordinal)
        .Replace("\"", "\\\"", StringComparison.Ordinal)
        .Replace("\n", "\\n", StringComparison.Ordinal);
}
