using Coreutil.Tests.Fleet.Simulation.Operations;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

/// <summary>Simulates second attempts, each fleet from one seed (../README.md).</summary>
public sealed class RetriesSimulationTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 3;

    [Fact]
    [SlowTest]
    public void No_seed_makes_a_second_attempt_unsafe() =>
        new SeedRuns("retries", cluster => new RetriesWorld(cluster), output).AssertNoneFails(SeedsByDefault);
}
