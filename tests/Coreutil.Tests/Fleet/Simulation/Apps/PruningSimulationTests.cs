using Coreutil.Tests.Fleet.Simulation.Operations;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

/// <summary>Simulates applications whose files come and go, each fleet from one seed (../README.md).</summary>
public sealed class PruningSimulationTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 3;

    [Fact]
    public void No_seed_prunes_a_wanted_unit_or_leaves_another_one() =>
        new SeedRuns("pruning", cluster => new PruningWorld(cluster), output).AssertNoneFails(SeedsByDefault);
}
