using System.Globalization;

namespace Coreutil.Tests.Etcd.Server.V3;

/// <summary><c>./build.sh simulate</c> sets the environment variables.</summary>
public sealed class StoreSimulationTests
{
    [Fact]
    public void No_seed_breaks_an_invariant()
    {
        int from = Setting("COREUTIL_SIMULATE_FROM", 1);
        var cores = new ParallelOptions { MaxDegreeOfParallelism = Setting("COREUTIL_SIMULATE_CORES", 1) };

        Parallel.For(from, from + Setting("COREUTIL_SIMULATE_SEEDS", 100), cores, seed =>
        {
            var simulation = new StoreSimulation(seed);
            var failure = Record.Exception(simulation.Run);
            Assert.True(failure is null, $"seed {seed}: {failure}\nthe last commands:\n{string.Join('\n', simulation.Trace.TakeLast(25))}");
        });
    }

    private static int Setting(string name, int otherwise) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } text ? int.Parse(text, CultureInfo.InvariantCulture) : otherwise;
}
