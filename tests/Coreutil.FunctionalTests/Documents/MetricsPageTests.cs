using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Releases;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Compares docs/reference/metrics.md with running daemons. Each program has a section of the page.</summary>
public sealed partial class MetricsPageTests
{
    private readonly ReferencePage _page = new(Published.Root, "metrics.md");

    [Fact]
    public async Task The_page_has_exactly_the_served_metrics_with_their_types_and_labels()
    {
        var served = await MetricsTour.RunAsync();

        var documented = _page.Rows("metric")
            .Select(row => Describe(row.Section, row.Name, row.Cells[1], ReferencePage.CodeIn(row.Cells[2])));

        ReferencePage.AssertSame(served.Select(metric => Describe(metric.Section, metric.Name, metric.Type, metric.Labels)), documented);
    }

    [Fact]
    public void The_alerts_use_only_metrics_of_the_page()
    {
        string rules = string.Join('\n', Page.CodeLines(Page.Read("docs/reference/metrics.md")).Select(line => line.Text))
            + Page.Read("packaging/prometheus/alerts.yml");
        string[] used = [.. MetricInRule().Matches(rules).Select(metric => metric.Groups["name"].Value)];

        Assert.NotEmpty(used);
        Assert.Empty(used.Except(_page.Rows("metric").Select(row => row.Name)));
    }

    [Fact]
    public void The_page_lists_exactly_the_packaged_alerts() =>
        ReferencePage.AssertSame(Metrics.Prometheus.AlertNames, _page.Rows("alert").Select(row => row.Name));

    private static string Describe(string section, string name, string type, IEnumerable<string> labels) =>
        $"metric of {section}: {name} {type} [{string.Join(',', labels.Distinct().Order(StringComparer.Ordinal))}]";

    [GeneratedRegex(@"\b(?<name>(etcd|fleet|confd|process)_\w+?)(_bucket)?\b")]
    private static partial Regex MetricInRule();
}
