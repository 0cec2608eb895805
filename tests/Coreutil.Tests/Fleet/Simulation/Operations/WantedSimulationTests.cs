namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Simulates fleets whose services are stopped, fail and lose their dependencies, each from one seed (../README.md).</summary>
public sealed class WantedSimulationTests(ITestOutputHelper output)
{
    private readonly SeedRuns _seeds = new("wanted", cluster => new WantedWorld(cluster), output);

    [Fact]
    [SlowTest]
    public void No_seed_leaves_a_wanted_service_down_or_starts_a_stopped_one() => _seeds.AssertNoneFails(seedsByDefault: 4);

    [Theory]
    [SlowTest]
    [InlineData(470163)]
    [InlineData(470184)]
    public void A_retry_does_not_start_a_wanted_unit_during_its_unload(int seed) =>
        Assert.DoesNotContain(_seeds.TraceOf(seed), line => line.Contains("FAILED", StringComparison.Ordinal));

    [Fact]
    public void The_end_of_a_fence_does_not_start_a_service_that_an_administrator_has_stopped() =>
        Assert.DoesNotContain(_seeds.TraceOf(530052), line => line.Contains("FAILED", StringComparison.Ordinal));

    [Theory]
    [SlowTest]
    [InlineData("back", nameof(Mistake.ForgetWhyUnitsEnd))]
    [InlineData("held", nameof(Mistake.BlameTheDependency))]
    [InlineData("pulled", nameof(Mistake.BlameTheDependency))]
    public void Each_invariant_detects_a_planted_mistake(string invariant, string name) =>
        _seeds.AssertDetects(invariant, Enum.Parse<Mistake>(name), first: 1, seedsAtMost: 100);
}
