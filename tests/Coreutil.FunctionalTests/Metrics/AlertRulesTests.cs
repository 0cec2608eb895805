namespace Coreutil.FunctionalTests.Metrics;

/// <summary>The packaged rules with made-up series (docs/reference/metrics.md, "Alerts").</summary>
public sealed class AlertRulesTests
{
    private static readonly string _cases = Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Metrics", "alerts-test.yml");

    [Fact]
    [Lengthy]
    public async Task Each_rule_fires_once_for_its_fault()
    {
        var tested = await Published.RunAsync(Prometheus.Find("promtool"), ["test", "rules", _cases], TimeSpan.FromMinutes(5));

        Assert.Contains("SUCCESS", tested.Of("promtool test rules"), StringComparison.Ordinal);
    }

    [Fact]
    public void Every_rule_has_a_case()
    {
        string cases = File.ReadAllText(_cases);

        Assert.NotEmpty(Prometheus.AlertNames);
        Assert.All(Prometheus.AlertNames, name => Assert.Matches($"alertname(=\"|: ){name}\\b", cases));
    }
}
