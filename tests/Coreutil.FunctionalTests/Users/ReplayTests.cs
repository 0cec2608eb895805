using Coreutil.FunctionalTests.Upgrades;
using Coreutil.Tests.Shared.Users;

namespace Coreutil.FunctionalTests.Users;

/// <summary>Types the stories of one user into real nodes of this tree and of the last release (tests/Shared/Users/README.md).</summary>
public sealed class ReplayTests(ITestOutputHelper output)
{
    private const int Moves = 5;

    [Fact]
    public async Task Each_command_that_the_last_release_accepts_is_still_accepted()
    {
        int count = TestSetting.Of("COREUTIL_REPLAY_SEEDS", 0);
        Assert.SkipWhen(count == 0, "./build.sh simulate --target replay runs this test");
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "network namespaces need root");
        var together = new ParallelOptions { MaxDegreeOfParallelism = 2 * TestSetting.Of("COREUTIL_REPLAY_CORES", 1) };
        var results = new SeedResults("replay");

        await Parallel.ForEachAsync(Enumerable.Range(TestSetting.Of("COREUTIL_REPLAY_FROM", 1), count), together, async (seed, _) =>
        {
            string[] ids = [.. Enumerable.Range(0, 3).Select(number => new string("abc"[(seed + number) % 3], 32))];
            await using var own = new NodeCluster { GivenIds = ids };
            await using var earlier = new NodeCluster { GivenIds = ids, Binary = EarlierRelease.FindBinary() };
            await Task.WhenAll(own.StartAsync(hasWorkers: seed % 2 == 1), earlier.StartAsync(hasWorkers: seed % 2 == 1));
            var both = new MirroredCluster(own, earlier);
            var user = new RandomUser(both, seed, isAlone: true);
            await user.RunAsync(Moves);
            both.Refused.ToList().ForEach(command => user.Session.Fail($"only the earlier release accepts {command}"));
            both.Gained.ToList().ForEach(command => output.WriteLine($"seed {seed}: only this tree accepts {command}"));
            output.WriteLine($"seed {seed}: {user.Session.Steps.Count} steps, {user.Session.Faults.Count} faults");
            results.Add(seed, user.Session, own.Log);
        });
        results.AssertNoneFailed(output);
    }
}
