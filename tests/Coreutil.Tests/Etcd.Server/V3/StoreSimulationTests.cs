using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Server.V3;

/// <summary><c>./build.sh simulate</c> sets the environment variables.</summary>
public sealed class StoreSimulationTests
{
    [Fact]
    public void No_seed_breaks_an_invariant()
    {
        int from = TestSetting.Of("COREUTIL_SIMULATE_FROM", 1);
        var cores = new ParallelOptions { MaxDegreeOfParallelism = TestSetting.Of("COREUTIL_SIMULATE_CORES", 1) };

        Parallel.For(from, from + TestSetting.Of("COREUTIL_SIMULATE_SEEDS", 100), cores, seed =>
        {
            var simulation = new StoreSimulation(seed);
            var failure = Record.Exception(simulation.Run);
            Assert.True(failure is null, $"seed {seed}: {failure}\nthe last commands:\n{string.Join('\n', simulation.Trace.TakeLast(25))}");
        });
    }
}
