namespace Coreutil.Tests.Raft.Simulation;

/// <summary>Tests the simulator: each known mistake must break an invariant within a limited number of seeds. Without a mistake no seed may fail.</summary>
public sealed class PlantedMistakeTests(ITestOutputHelper output)
{
    private const int SeedsAtMost = 3000;

    /// <summary>Where the search for a rare mistake begins. After a change of the simulator, it goes on to later seeds.</summary>
    private static readonly Dictionary<Mistake, int> _firstSeeds = new()
    {
        [Mistake.SnapshotForgetsTheMembers] = 548,
        [Mistake.TakeProposalsOfAnOldTerm] = 535,
        [Mistake.TrustThePageCache] = 733,
        [Mistake.CommitAnOldTermByCounting] = 2582,
        [Mistake.KeepEntriesUnderAnInstalledSnapshot] = 373,
        [Mistake.ForgetTheTermsOfASnapshot] = 686,
    };

    public static TheoryData<string> Mistakes => [.. Enum.GetNames<Mistake>().Where(name => name != nameof(Mistake.None))];

    [Theory]
    [SlowTest]
    [MemberData(nameof(Mistakes))]
    public void A_planted_mistake_is_detected(string name)
    {
        var mistake = Enum.Parse<Mistake>(name);
        foreach (int seed in Enumerable.Range(_firstSeeds.GetValueOrDefault(mistake, 1), SeedsAtMost))
        {
            // A cluster that only stops does not count, because any test would notice it.
            if (World.Run(SimulationPlan.Of(seed), mistake) is { Invariant: not "liveness" } caught)
            {
                output.WriteLine($"{mistake} is detected by seed {seed}: {caught.Message}");
                return;
            }
        }

        Assert.Fail($"{SeedsAtMost} seeds do not show {mistake}");
    }
}
