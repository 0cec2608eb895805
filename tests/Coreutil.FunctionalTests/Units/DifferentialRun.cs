using System.Collections.Immutable;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Units;

/// <summary>Runs each scenario once under unitd, and under systemd until a variant matches. All tests share one run.</summary>
public sealed class DifferentialRun : IAsyncLifetime
{
    /// <summary>If more scenarios differ, the cause is no coincidence.</summary>
    private const int MaxRepeatedScenarios = 60;
    private const int MaxRunsOfSystemd = 6;

    private readonly Dictionary<string, ScenarioComparison> _comparisons = [];

    /// <summary>All scenarios, or those whose name matches COREUTIL_SCENARIOS.</summary>
    internal static ImmutableArray<Scenario> Scenarios { get; } =
    [
        .. Scenario.ReadAll(Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Units", "Scenarios")).Concat(RandomScenarios.Create())
            .Where(scenario => Regex.IsMatch(scenario.Name, $"^({Environment.GetEnvironmentVariable("COREUTIL_SCENARIOS") ?? ".*"})$")),
    ];

    internal ScenarioComparison Of(Scenario scenario) => _comparisons[scenario.Name];

    public async ValueTask InitializeAsync()
    {
        using var time = new FixtureTime(typeof(DifferentialTests));
        ImmutableArray<Scenario> possible = [.. Scenarios.Where(scenario => scenario.IsPossible)];
        if (!NspawnHost.IsPossible || possible.IsEmpty)
        {
            return;
        }

        int parallel = TestSetting.Of("COREUTIL_PARALLEL", 6);
        var runs = await Task.WhenAll(
            ScenarioHost.RunAsync("unitd", possible, parallel), ScenarioHost.RunAsync("systemd", possible, parallel));
        foreach (var scenario in possible)
        {
            _comparisons[scenario.Name] = new(scenario, Unitd: runs[0][scenario.Name], Systemd: [runs[1][scenario.Name]]);
        }

        await LearnVariantsAsync(possible);
        foreach (var comparison in _comparisons.Values)
        {
            WriteReport(comparison);
        }
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private async Task LearnVariantsAsync(ImmutableArray<Scenario> scenarios)
    {
        for (int runs = 1; runs < MaxRunsOfSystemd; runs++)
        {
            ImmutableArray<Scenario> unmatched = [.. scenarios.Where(scenario => Of(scenario).NeedsVariant)];
            if (unmatched.Length is 0 or > MaxRepeatedScenarios)
            {
                return;
            }

            foreach (var (name, variant) in await ScenarioHost.RunAsync("systemd", unmatched, parallel: 1))
            {
                _comparisons[name] = _comparisons[name] with { Systemd = _comparisons[name].Systemd.Add(variant) };
            }
        }
    }

    private static void WriteReport(ScenarioComparison comparison)
    {
        var scenario = comparison.Scenario;
        string path = Path.Combine(ScenarioHost.Reports, scenario.Name);
        string units = string.Concat(scenario.Units.Select(unit => $"unit {unit.Name}\n{unit.Text}"));
        File.WriteAllText($"{path}.scenario", $"{units}run\n{string.Join('\n', scenario.Steps)}\n");
        File.WriteAllText($"{path}.unitd", comparison.Unitd.ToString());
        File.WriteAllText($"{path}.systemd", string.Join("---- next run\n", comparison.Systemd));
    }
}
