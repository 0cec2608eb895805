using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>
/// Simulates whole fleets, each from one seed (README.md). `./build.sh simulate --target fleet` sets the environment variables that the tests read.
/// </summary>
public sealed class FleetSimulationTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 2;
    private const int SeedsAtMost = 400;
    private const int StepsShown = 150;

    [Theory]
    [SlowTest]
    [InlineData(false)]
    [InlineData(true)]
    public void No_seed_runs_a_unit_twice_or_loses_one(bool hasOperations)
    {
        int from = TestSetting.Of("COREUTIL_FLEETS_FROM", 1);
        int seeds = TestSetting.Of("COREUTIL_FLEETS_SEEDS", SeedsByDefault);
        var cores = new ParallelOptions { MaxDegreeOfParallelism = TestSetting.Of("COREUTIL_FLEETS_CORES", 1) };
        var failures = new ConcurrentDictionary<int, string>();
        var watch = Stopwatch.StartNew();
        Parallel.For(from, from + seeds, cores, seed =>
        {
            if (FleetWorld.Run(FleetPlan.Of(seed) with { HasOperations = hasOperations }) is { } failure)
            {
                failures[seed] = failure.Message;
            }
        });

        output.WriteLine(string.Create(
            CultureInfo.InvariantCulture, $"{seeds} seeds from {from} in {watch.Elapsed.TotalSeconds:F1} s, {seeds / watch.Elapsed.TotalSeconds:F1} a second, {failures.Count} failed"));
        if (!failures.IsEmpty)
        {
            Assert.Fail($"{ReportOf(FleetPlan.Of(failures.Keys.Min()) with { HasOperations = hasOperations })}\nall that fail:\n{string.Join('\n', failures.OrderBy(failure => failure.Key).Select(failure => $"{failure.Key}: {failure.Value}"))}");
        }
    }

    // In this seed the user replaces a unit between its load and its start.
    [Fact]
    [SlowTest]
    public void The_stop_of_a_copy_that_the_user_replaced_during_its_start_is_no_disturbance() =>
        Assert.Null(FleetWorld.Run(FleetPlan.Of(2075))?.Message);

    // In this seed a machine with a stopped copy is the first to register after the store has lost its data.
    [Fact]
    [SlowTest]
    public void A_new_registry_prefers_the_running_copy_to_a_stopped_one() =>
        Assert.Null(FleetWorld.Run(FleetPlan.Of(413220453) with { HasOperations = true })?.Message);

    // In this seed a fleetd is stopped while the store loses its data, and its unit needs 90 seconds to stop.
    [Fact]
    [SlowTest]
    public void A_new_registry_waits_for_the_units_of_a_fleetd_that_ends() =>
        Assert.Null(FleetWorld.Run(FleetPlan.Of(549191889))?.Message);

    [Fact]
    public void The_restart_of_a_healthy_unit_is_a_disturbance()
    {
        var plans = Enumerable.Range(1, SeedsAtMost).Select(seed => FleetPlan.Of(seed, Mistake.MisreadAUnitFile) with { HasFence = false });

        var failure = plans.Select(plan => FleetWorld.Run(plan)).FirstOrDefault(found => found is not null);

        Assert.StartsWith("disturbed: ", failure?.Message, StringComparison.Ordinal);
    }

    [Fact]
    [SlowTest]
    public void A_seed_replays_exactly()
    {
        var once = new List<string>();
        var twice = new List<string>();

        FleetWorld.Run(FleetPlan.Of(3), once);
        FleetWorld.Run(FleetPlan.Of(3), twice);

        Assert.True(once.Count > 50);
        Assert.Equal(once, twice);
    }

    /// <param name="first">A seed that reveals the mistake at once. After a change of the fleet, a later one may be needed.</param>
    [Theory]
    [SlowTest]
    [InlineData(nameof(Mistake.LetGoBeforeStopped), 2)]
    [InlineData(nameof(Mistake.ForgetTheHold), 15)]
    [InlineData(nameof(Mistake.LoseAStart), 8)]
    [InlineData(nameof(Mistake.StartWithoutState), 2)]
    [Lengthy]
    public void A_planted_mistake_is_detected(string name, int first) => AssertDetects(Enum.Parse<Mistake>(name), first);

    [Theory]
    [InlineData(nameof(Mistake.TrustOldOrders), 64)]
    [InlineData(nameof(Mistake.SweepStatesOfLivingMachines), 17)]
    [InlineData(nameof(Mistake.FenceTooLate), 71)]
    public void A_rare_mistake_is_detected(string name, int first)
    {
        SkipUnlessRareMistakesAreWanted();
        AssertDetects(Enum.Parse<Mistake>(name), first);
    }

    /// <summary>Few seeds reveal such a mistake, so the search for the next one takes minutes after a change of the fleet.</summary>
    internal static void SkipUnlessRareMistakesAreWanted() =>
        Assert.SkipWhen(TestSetting.Of("COREUTIL_FLEETS_RARE", 0) == 0, "./build.sh simulate --target mistakes runs this test");

    /// <summary>The seed that reveals the mistake must pass without it.</summary>
    private void AssertDetects(Mistake mistake, int first)
    {
        for (int seed = first; seed < first + SeedsAtMost; seed++)
        {
            var plan = FleetPlan.Of(seed) with { CutsAtStarts = mistake == Mistake.StartWithoutState };
            if (FleetWorld.Run(plan with { Mistake = mistake }) is { } caught)
            {
                Assert.Null(FleetWorld.Run(plan)?.Message);
                output.WriteLine($"{mistake} is caught by seed {seed}: {caught.Message}");
                return;
            }
        }

        Assert.Fail($"{SeedsAtMost} seeds do not show {mistake}");
    }

    private static string ReportOf(FleetPlan plan)
    {
        var trace = new List<string>();
        FleetWorld.Run(plan, trace);
        return $"{plan}\nrun it again: ./build.sh simulate --target fleet --seeds 1 --from {plan.Seed}\n"
            + $"the last {Math.Min(StepsShown, trace.Count)} of its {trace.Count} steps:\n{string.Join('\n', trace.TakeLast(StepsShown))}";
    }
}
