using Coreutil.Tests.Fleet.Simulation.Operations;

namespace Coreutil.Tests.Fleet.Simulation.Uploads;

/// <summary>Simulates fleets that lose uploads, each from one seed (../README.md).</summary>
public sealed class UploadsSimulationTests(ITestOutputHelper output)
{
    private readonly SeedRuns _seeds = new("uploads", cluster => new UploadsWorld(cluster), output);

    [Fact]
    [SlowTest]
    public void No_seed_loses_the_files_of_a_deployment() => _seeds.AssertNoneFails(seedsByDefault: 4);

    [Theory]
    [InlineData("majority", nameof(Mistake.ConfirmBeforeCopy))]
    [InlineData("copies", nameof(Mistake.NeverCatchUp))]
    public void An_invariant_detects_a_planted_mistake(string invariant, string name) =>
        _seeds.AssertDetects(invariant, Enum.Parse<Mistake>(name), first: 1, seedsAtMost: 50);
}
