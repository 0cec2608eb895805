using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Tests.Fleet.Simulation.Operations;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

/// <summary>Simulates fleets with jobs, timers, secrets and repair, each from one seed (../README.md).</summary>
public sealed partial class ApplicationsSimulationTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 3;
    private const int SeedsAtMost = 60;

    [Fact]
    public void No_seed_repeats_a_run_or_leaves_a_timer_dead()
    {
        int from = FleetSimulationTests.Setting("COREUTIL_FLEETS_FROM", 1);
        int seeds = FleetSimulationTests.Setting("COREUTIL_FLEETS_SEEDS", SeedsByDefault);
        var cores = new ParallelOptions { MaxDegreeOfParallelism = FleetSimulationTests.Setting("COREUTIL_FLEETS_CORES", 1) };
        var failures = new ConcurrentDictionary<int, IReadOnlyList<SimulationFailure>>();
        var watch = Stopwatch.StartNew();
        Parallel.For(from, from + seeds, cores, seed =>
        {
            if (ApplicationsWorld.Run(OperationsWorld.PlanOf(seed)) is [_, ..] found)
            {
                failures[seed] = found;
                SeedReports.Keep($"applications-{seed}", OperationsWorld.PlanOf(seed), () => TraceOf(seed));
            }
        });

        output.WriteLine(string.Create(
            CultureInfo.InvariantCulture, $"{seeds} seeds from {from} in {watch.Elapsed.TotalSeconds:F1} s, {failures.Count} failed"));
        if (!failures.IsEmpty)
        {
            int first = failures.Keys.Min();
            Assert.Fail(SeedReports.Describe(OperationsWorld.PlanOf(first), TraceOf(first), failures));
        }
    }

    [Fact]
    public void A_seed_replays_exactly()
    {
        string[] once = [.. WithoutSecrets(TraceOf(3))];

        Assert.True(once.Length > 50);
        Assert.Equal(once, WithoutSecrets(TraceOf(3)));
    }

    /// <param name="first">A seed that reveals the mistake at once. After a change of the fleet, a later one may be needed.</param>
    [Theory]
    [InlineData("once", nameof(Mistake.IgnoreConditions), 1)]
    [InlineData("firing", nameof(Mistake.FireWithoutClaim), 1)]
    [InlineData("persistent", nameof(Mistake.KeepOwnStamps), 6)]
    [InlineData("beside", nameof(Mistake.LoseAStart), 6)]
    [InlineData("secret", nameof(Mistake.KeepOldCredentials), 1)]
    [InlineData("moves", nameof(Mistake.ForgetRepairs), 2)]
    public void Each_invariant_detects_a_planted_mistake(string invariant, string name, int first)
    {
        for (int seed = first; seed < first + SeedsAtMost; seed++)
        {
            var failures = ApplicationsWorld.Run(OperationsWorld.PlanOf(seed, Enum.Parse<Mistake>(name)), until: invariant);
            if (failures.FirstOrDefault(failure => failure.Invariant == invariant) is { } caught)
            {
                output.WriteLine($"{name} is caught by seed {seed}: {caught.Message}");
                return;
            }
        }

        Assert.Fail($"{SeedsAtMost} seeds with {name} do not break the invariant {invariant}");
    }

    private static List<string> TraceOf(int seed)
    {
        var trace = new List<string>();
        ApplicationsWorld.Run(OperationsWorld.PlanOf(seed), trace);
        return trace;
    }

    /// <summary>The versions of secrets are random, and so are the hashes of the files that name them.</summary>
    private static IEnumerable<string> WithoutSecrets(List<string> trace) =>
        trace.Where(line => !line.Contains("x-secrets/", StringComparison.Ordinal)).Select(line => Hash().Replace(line, "…"));

    [GeneratedRegex(@"[0-9a-f]{7,}|\[[0-9,]+\]")]
    private static partial Regex Hash();
}
