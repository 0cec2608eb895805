using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Simulates fleets with overlapping operations, each from one seed (../README.md).</summary>
public sealed class OperationsSimulationTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 20;
    private const int SeedsAtMost = 400;

    [Fact]
    public void No_seed_lets_an_operation_harm_a_service()
    {
        int from = FleetSimulationTests.Setting("COREUTIL_FLEETS_FROM", 1);
        int seeds = FleetSimulationTests.Setting("COREUTIL_FLEETS_SEEDS", SeedsByDefault);
        var cores = new ParallelOptions { MaxDegreeOfParallelism = FleetSimulationTests.Setting("COREUTIL_FLEETS_CORES", 1) };
        var failures = new ConcurrentDictionary<int, IReadOnlyList<SimulationFailure>>();
        var watch = Stopwatch.StartNew();
        Parallel.For(from, from + seeds, cores, seed =>
        {
            if (OperationsWorld.Run(OperationsWorld.PlanOf(seed)) is [_, ..] found)
            {
                failures[seed] = found;
                SeedReports.Keep($"{seed}", OperationsWorld.PlanOf(seed), () => TraceOf(seed));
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
        var once = TraceOf(3);

        Assert.True(once.Count > 50);
        Assert.Equal(once, TraceOf(3));
    }

    /// <param name="first">A seed that reveals the mistake at once. After a change of the fleet, a later one may be needed.</param>
    [Theory]
    [InlineData("available", nameof(Mistake.PassEveryCheck), 11)]
    [InlineData("available", nameof(Mistake.StopTheNeighbours), 3)]
    [InlineData("scale", nameof(Mistake.PassEveryCheck), 187)]
    [InlineData("done", nameof(Mistake.PassEveryCheck), 21)]
    [InlineData("migrated", nameof(Mistake.ReportEveryStartAsDone), 166)]
    [InlineData("restored", nameof(Mistake.EndARestoreEarly), 2)]
    [InlineData("surge", nameof(Mistake.PassEveryCheck), 366)]
    [InlineData("extra", nameof(Mistake.EndARestoreEarly), 27)]
    [InlineData("sticky", nameof(Mistake.DrainStickyUnits), 4)]
    [InlineData("ends", nameof(Mistake.LoseAStart), 5)]
    [InlineData("fresh", nameof(Mistake.LoseAStart), 3)]
    [InlineData("withdrawn", nameof(Mistake.StopTheNeighbours), 2)]
    [InlineData("stale", nameof(Mistake.PassEveryCheck), 6)]
    [InlineData("announced", nameof(Mistake.LoseAnAnnouncement), 1)]
    [InlineData("taken", nameof(Mistake.TakeAnAnnouncement), 1)]
    [InlineData("twice", nameof(Mistake.LetGoBeforeStopped), 12)]
    public void Each_invariant_detects_a_planted_mistake(string invariant, string name, int first)
    {
        for (int seed = first; seed < first + SeedsAtMost; seed++)
        {
            var failures = OperationsWorld.Run(OperationsWorld.PlanOf(seed, Enum.Parse<Mistake>(name)), until: invariant);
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
        OperationsWorld.Run(OperationsWorld.PlanOf(seed), trace);
        return trace;
    }
}
