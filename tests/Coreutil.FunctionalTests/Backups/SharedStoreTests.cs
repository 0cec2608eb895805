using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Users;
using Coreutil.Tests.Shared.Users;

namespace Coreutil.FunctionalTests.Backups;

/// <summary>Two random users have the same story, and so the same names, on two clusters with one store.</summary>
public sealed partial class SharedStoreTests(ITestOutputHelper output)
{
    private const int Seed = 5;

    [Fact]
    public async Task Neither_cluster_loses_or_gets_a_snapshot()
    {
        BackupSite.SkipUnlessSoaking();
        await using var first = new NodeCluster();
        await using var second = new NodeCluster { Store = first.Store };

        // restic cannot create one repository from two places in the same second.
        string[] stories = await Task.WhenAll(TellAsync(first, TimeSpan.Zero), TellAsync(second, TimeSpan.FromSeconds(40)));
        string unit = Path.GetFileName(Directory.GetDirectories(first.Store).MaxBy(one => Directory.GetFiles($"{one}/snapshots").Length))!;
        string restic = $"RESTIC_PASSWORD=opensesame restic --no-cache -r '{first.Store}/{unit}'";
        var before = await ListAsync(restic);

        // All snapshots that a story has saved or read are still there, and are those of one cluster.
        string[] clusters = [.. stories.Select(story => Assert.Single(IdsIn(story).Select(id => before[id].Cluster).Distinct()))];
        Assert.NotEqual(clusters[0], clusters[1]);

        // Without its units the first cluster expires nothing itself.
        Assert.Equal(0, (await first.FleetctlAsync("destroy --app shop", TimeSpan.FromMinutes(3))).Exit);

        // The stories abort tasks and cut the power, which leaves locks that the other cluster must not remove.
        await Published.ShellAsync($"{restic} unlock --remove-all");
        foreach (var (id, (_, time)) in before)
        {
            await Published.ShellAsync($"until {restic} tag --remove {time} --add time=2004{time[9..]} {id}; do sleep 1; done");
        }

        var aged = await ListAsync(restic);
        var (exit, text) = await second.FleetctlAsync($"data backup --expire {unit}", TimeSpan.FromMinutes(3));

        Assert.True(exit == 0, text);
        string[] expired = [.. aged.Keys.Except((await ListAsync(restic)).Keys).Select(id => aged[id].Cluster)];
        output.WriteLine($"{aged.Count} snapshots, of which {expired.Length} have expired");
        Assert.Equal([clusters[1]], expired.Distinct());
    }

    private static async Task<string> TellAsync(NodeCluster cluster, TimeSpan delay)
    {
        await cluster.PauseAsync(delay);
        await cluster.StartAsync(hasWorkers: false);
        var user = new RandomUser(cluster, Seed);
        await user.RunAsync(moves: 1);
        Assert.True(user.Session.Faults.Count == 0, user.Session.Transcript);
        return user.Session.Transcript;
    }

    private static IEnumerable<string> IdsIn(string story) => SnapshotId().Matches(story).Select(match => match.Groups[1].Value);

    private static async Task<Dictionary<string, (string Cluster, string Time)>> ListAsync(string restic)
    {
        var snapshots = JsonNode.Parse(await Published.ShellAsync($"{restic} snapshots --json --no-lock"))!.AsArray();
        return snapshots.ToDictionary(one => $"{one!["short_id"]}", one => (Tag(one!, "cluster="), Tag(one!, "time=")));

        static string Tag(JsonNode snapshot, string start) =>
            snapshot["tags"]!.AsArray().Select(tag => $"{tag}").Single(tag => tag.StartsWith(start, StringComparison.Ordinal));
    }

    [GeneratedRegex("the snapshot ([0-9a-f]{8})")]
    private static partial Regex SnapshotId();
}
