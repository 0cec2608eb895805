using Coreutil.Tests.Shared.Users;

namespace Coreutil.FunctionalTests.Users;

/// <summary>Runs the random user on real nodes, through the real fleetctl (tests/Shared/Users/README.md).</summary>
public sealed class RandomUserOnNodesTests(ITestOutputHelper output)
{
    private const int Moves = 5;

    [Fact]
    [Lengthy]
    public async Task No_seed_loses_data_repeats_a_job_or_reports_a_false_success()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "network namespaces need root");
        var seeds = Enumerable.Range(TestSetting.Of("COREUTIL_USERS_FROM", 1), TestSetting.Of("COREUTIL_USERS_SEEDS", 1));

        // A cluster mostly waits, so two share a core.
        var together = new ParallelOptions { MaxDegreeOfParallelism = 2 * TestSetting.Of("COREUTIL_USERS_CORES", 1) };
        var results = new SeedResults("user-nodes");
        await Parallel.ForEachAsync(seeds, together, async (seed, _) =>
        {
            await using var cluster = new NodeCluster();
            await cluster.StartAsync(hasWorkers: seed % 2 == 1);
            var user = new RandomUser(cluster, seed);
            await user.RunAsync(Moves);
            output.WriteLine($"seed {seed}: {user.Session.Steps.Count} steps, {user.Session.Faults.Count} faults");
            results.Add(seed, user.Session, cluster.Log);
        });

        results.AssertNoneFailed(output);
    }
}
