using System.Text.RegularExpressions;
using Coreutil.Tests.Fleet.Simulation.Operations;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

/// <summary>Simulates fleets with jobs, timers, secrets and repair, each from one seed (../README.md).</summary>
public sealed partial class ApplicationsSimulationTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 3;
    private const int SeedsAtMost = 60;
    private readonly SeedRuns _seeds = new("applications", cluster => new ApplicationsWorld(cluster), output);

    [Fact]
    [SlowTest]
    public void No_seed_repeats_a_run_or_leaves_a_timer_dead() => _seeds.AssertNoneFails(SeedsByDefault);

    [Fact]
    [SlowTest]
    public void A_seed_replays_exactly()
    {
        string[] once = [.. WithoutSecrets(_seeds.TraceOf(3))];

        Assert.True(once.Length > 50);
        Assert.Equal(once, WithoutSecrets(_seeds.TraceOf(3)));
    }

    /// <param name="first">A seed that reveals the mistake at once. After a change of the fleet, a later one may be needed.</param>
    [Theory]
    [SlowTest]
    [InlineData("once", nameof(Mistake.IgnoreConditions), 3)]
    [InlineData("firing", nameof(Mistake.FireWithoutClaim), 1)]
    [InlineData("persistent", nameof(Mistake.KeepOwnStamps), 24)]
    [InlineData("beside", nameof(Mistake.LoseAStart), 13)]
    [InlineData("secret", nameof(Mistake.KeepOldCredentials), 1)]
    [InlineData("moves", nameof(Mistake.ForgetRepairs), 5)]
    [Lengthy]
    public void Each_invariant_detects_a_planted_mistake(string invariant, string name, int first) =>
        _seeds.AssertDetects(invariant, Enum.Parse<Mistake>(name), first, SeedsAtMost);

    /// <summary>The versions of secrets are random, and so are the hashes of the files that name them.</summary>
    private static IEnumerable<string> WithoutSecrets(List<string> trace) =>
        trace.Where(line => !line.Contains("x-secrets/", StringComparison.Ordinal)).Select(line => Hash().Replace(line, "…"));

    [GeneratedRegex(@"[0-9a-f]{7,}|\[[0-9,]+\]")]
    private static partial Regex Hash();
}
