using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Coreutil.Tests.Raft.Simulation;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Runs the seeds of one world for its tests, and tells what has happened in those that fail.</summary>
/// <param name="name">Begins the names of the files with traces.</param>
internal sealed class SeedRuns(string name, Func<SimulatedCluster, ClusterWorld> create, ITestOutputHelper output)
{
    private const int StepsShown = 200;

    /// <summary>Runs the seeds that the environment names, or else this many from 1.</summary>
    public void AssertNoneFails(int seedsByDefault)
    {
        int from = TestSetting.Of("COREUTIL_FLEETS_FROM", 1);
        int seeds = TestSetting.Of("COREUTIL_FLEETS_SEEDS", seedsByDefault);
        var cores = new ParallelOptions { MaxDegreeOfParallelism = TestSetting.Of("COREUTIL_FLEETS_CORES", 1) };
        var failures = new ConcurrentDictionary<int, IReadOnlyList<SimulationFailure>>();
        var watch = Stopwatch.StartNew();
        Parallel.For(from, from + seeds, cores, seed =>
        {
            if (ClusterWorld.Run(create, OperationsWorld.PlanOf(seed)) is [_, ..] found)
            {
                failures[seed] = found;
                KeepTrace(seed);
            }
        });

        output.WriteLine(string.Create(
            CultureInfo.InvariantCulture, $"{seeds} seeds from {from} in {watch.Elapsed.TotalSeconds:F1} s, {failures.Count} failed"));
        if (!failures.IsEmpty)
        {
            Assert.Fail(Describe(failures));
        }
    }

    public void AssertDetects(string invariant, Mistake mistake, int first, int seedsAtMost)
    {
        for (int seed = first; seed < first + seedsAtMost; seed++)
        {
            var failures = ClusterWorld.Run(create, OperationsWorld.PlanOf(seed, mistake), until: invariant);
            if (failures.FirstOrDefault(failure => failure.Invariant == invariant) is { } caught)
            {
                output.WriteLine($"{mistake} is caught by seed {seed}: {caught.Message}");
                return;
            }
        }

        Assert.Fail($"{seedsAtMost} seeds with {mistake} do not break the invariant {invariant}");
    }

    public List<string> TraceOf(int seed)
    {
        var trace = new List<string>();
        ClusterWorld.Run(create, OperationsWorld.PlanOf(seed), trace);
        return trace;
    }

    /// <summary>Writes the whole trace of a seed, if the environment names a directory for it.</summary>
    private void KeepTrace(int seed)
    {
        if (Environment.GetEnvironmentVariable("COREUTIL_FLEETS_TRACES") is { Length: > 0 } directory)
        {
            string path = Path.Combine(Directory.CreateDirectory(directory).FullName, $"{name}-{seed}.txt");
            File.WriteAllLines(path, TraceOf(seed).Prepend(OperationsWorld.PlanOf(seed).ToString()));
        }
    }

    /// <summary>Returns the steps of the lowest seed before its first failure, and the failures of all seeds.</summary>
    private string Describe(ConcurrentDictionary<int, IReadOnlyList<SimulationFailure>> failures)
    {
        int first = failures.Keys.Min();
        var trace = TraceOf(first);
        var steps = trace.Take(trace.FindIndex(line => line.Contains(" FAILED ", StringComparison.Ordinal)) + 1).TakeLast(StepsShown);
        var all = failures.OrderBy(seed => seed.Key).SelectMany(seed => seed.Value.Select(failure => $"{seed.Key}: {failure.Message}"));
        return $"{OperationsWorld.PlanOf(first)}\nrun it again: ./build.sh simulate --target fleet --seeds 1 --from {first}\n"
            + $"the steps before its first failure:\n{string.Join('\n', steps)}\nall that fail:\n{string.Join('\n', all)}";
    }
}
