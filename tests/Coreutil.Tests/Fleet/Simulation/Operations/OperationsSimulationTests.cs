using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Simulates fleets with overlapping operations, each from one seed (../README.md).</summary>
public sealed class OperationsSimulationTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 4;
    private const int SeedsAtMost = 400;
    private readonly SeedRuns _seeds = new("operations", cluster => new OperationsWorld(cluster), output);

    [Fact]
    public void No_seed_lets_an_operation_harm_a_service() => _seeds.AssertNoneFails(SeedsByDefault);

    [Fact]
    [SlowTest]
    public void A_seed_replays_exactly()
    {
        var once = _seeds.TraceOf(3);

        Assert.True(once.Count > 50);
        Assert.Equal(once, _seeds.TraceOf(3));
    }

    /// <param name="first">A seed that reveals the mistake at once. After a change of the fleet, a later one may be needed.</param>
    [Theory]
    [SlowTest]
    [InlineData("available", nameof(Mistake.PassEveryCheck), 38)]
    [InlineData("available", nameof(Mistake.StopTheNeighbours), 6)]
    [InlineData("restored", nameof(Mistake.EndARestoreEarly), 2)]
    [InlineData("sticky", nameof(Mistake.DrainStickyUnits), 4)]
    [InlineData("ends", nameof(Mistake.LoseAStart), 35)]
    [InlineData("fresh", nameof(Mistake.LoseAStart), 7)]
    [InlineData("withdrawn", nameof(Mistake.StopTheNeighbours), 4)]
    [InlineData("stale", nameof(Mistake.PassEveryCheck), 8)]
    [InlineData("announced", nameof(Mistake.LoseAnAnnouncement), 1)]
    [InlineData("taken", nameof(Mistake.TakeAnAnnouncement), 1)]
    [InlineData("twice", nameof(Mistake.LetGoBeforeStopped), 15)]
    [Lengthy]
    public void Each_invariant_detects_a_planted_mistake(string invariant, string name, int first) =>
        _seeds.AssertDetects(invariant, Enum.Parse<Mistake>(name), first, SeedsAtMost);

    [Theory]
    [InlineData("scale", nameof(Mistake.PassEveryCheck), 303)]
    [InlineData("done", nameof(Mistake.PassEveryCheck), 28)]
    [InlineData("migrated", nameof(Mistake.ReportEveryStartAsDone), 177)]
    [InlineData("surge", nameof(Mistake.PassEveryCheck), 375)]
    [InlineData("extra", nameof(Mistake.EndARestoreEarly), 33)]
    public void Each_invariant_detects_a_rare_mistake(string invariant, string name, int first)
    {
        FleetSimulationTests.SkipUnlessRareMistakesAreWanted();
        _seeds.AssertDetects(invariant, Enum.Parse<Mistake>(name), first, SeedsAtMost);
    }
}
