namespace Coreutil.FunctionalTests.Units;

/// <summary>The rule by which a run of unitd passes (Scenarios/README.md).</summary>
public sealed class ScenarioComparisonTests
{
    private static readonly Scenario _same = Scenario.Parse(["scenario same"]).Single();
    private static readonly Scenario _different = Scenario.Parse(["scenario different", "differs on purpose", "ours one"]).Single();
    private static readonly Observation _one = new(HasEnded: true, "start a -> 0\n", "one\n", "a: active\n", "a: Started\n");
    private static readonly Observation _other = _one with { Trace = "other\n" };

    [Fact]
    public void Unitd_may_equal_any_variant_of_systemd()
    {
        AssertVerdict(new(_same, _one, [_one, _other]), error: null, needsVariant: false);
        AssertVerdict(new(_same, _other, [_one, _other]), error: null, needsVariant: false);
    }

    [Fact]
    public void Unitd_must_equal_one_variant_in_every_part()
    {
        Observation[] variants = [_other, _one with { Result = "" }, _one with { States = "" }, _one with { Journal = "" }];

        AssertVerdict(new(_same, _one, [.. variants]), "the run of unitd equals no run of systemd", needsVariant: true);
    }

    [Theory]
    [InlineData(false, "")]
    [InlineData(true, "TIMED OUT: is_settled\n")]
    public void An_incomplete_run_of_unitd_fails_even_if_systemd_does_the_same(bool hasEnded, string result)
    {
        var run = _one with { HasEnded = hasEnded, Result = result };

        AssertVerdict(new(_same, run, [run]), "unitd did not complete the scenario", needsVariant: false);
    }

    [Fact]
    public void An_incomplete_run_of_systemd_proves_no_difference()
    {
        var incomplete = _other with { HasEnded = false };

        AssertVerdict(new(_different, _one, [incomplete]), "systemd did not complete the scenario", needsVariant: true);
    }

    [Fact]
    public void A_declared_difference_must_appear_as_declared()
    {
        AssertVerdict(new(_different, _one, [_other]), error: null, needsVariant: false);
        AssertVerdict(new(_different, _one, [_one]), "no longer different (on purpose): take the line out", needsVariant: true);
        AssertVerdict(new(_different, _other, [_one]), "the run of unitd lacks the line 'one'", needsVariant: false);
    }

    private static void AssertVerdict(ScenarioComparison comparison, string? error, bool needsVariant) =>
        Assert.Equal((error, needsVariant), (comparison.FindError(), comparison.NeedsVariant));
}
