using Coreutil.Core.Metrics;

namespace Coreutil.Tests.Core.Metrics;

// Version 0.0.4 of Prometheus' text format.
public sealed class PrometheusTextTests
{
    private readonly PrometheusText _text = new();

    [Fact]
    public void A_metric_has_its_help_then_its_type_then_its_samples()
    {
        _text.Counter("runs_total", "Runs so far.", 3);
        _text.Gauge("load", "The load.", 0.5);
        _text.Family("took", MetricType.Summary);
        _text.Sample("took_count", 2, ("code", "200"), ("method", "GET"));

        Assert.Equal(
            """
            # HELP runs_total Runs so far.
            # TYPE runs_total counter
            runs_total 3
            # HELP load The load.
            # TYPE load gauge
            load 0.5
            # TYPE took summary
            took_count{code="200",method="GET"} 2

            """,
            _text.ToString());
    }

    [Fact]
    public void The_value_of_a_label_cannot_end_its_quotes_or_its_line()
    {
        _text.Sample("runs", 1, ("command", "a\\\"b\nü"));

        Assert.Equal("runs{command=\"a\\\\\\\"b\\nü\"} 1\n"u8, _text.ToUtf8());
    }

    [Theory]
    [InlineData(999_999_999_999_999, "999999999999999")]
    [InlineData(1_767_323_045.678, "1767323045.678")]
    [InlineData(0.00005, "5E-05")]
    public void A_number_loses_no_digit(double value, string expected)
    {
        _text.Sample("n", value);

        Assert.Equal($"n {expected}\n", _text.ToString());
    }
}
