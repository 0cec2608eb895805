using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>The ways back after a fault: docs/reference/faults.md.</summary>
public sealed class RecoveryTests
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(60);

    /// <summary>The leader compacts its log before the third member starts, so only a snapshot shows the difference.</summary>
    [Fact]
    public async Task A_member_with_writes_that_the_restored_majority_lacks_stops_and_keeps_them()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--snapshot-count", "10");
        var (ahead, restored) = (cluster.Members[0], cluster.Members.Skip(1).ToArray());
        await WriteAsync(cluster, ahead, "old");
        await StopAllAsync(cluster);
        await Task.WhenAll(restored.Select(member => ShellAsync("cp -a \"$0\" \"$0.image\"", member.DataDirectory)));
        Array.ForEach([.. cluster.Members], member => member.Start());
        await WriteAsync(cluster, ahead, "only-here", "last");
        await StopAllAsync(cluster);
        await Task.WhenAll(restored.Select(member => ShellAsync("rm -r \"$0\" && mv \"$0.image\" \"$0\"", member.DataDirectory)));
        Array.ForEach(restored, member => member.Start());
        await WriteAsync(cluster, restored[0], [.. Enumerable.Range(0, 60).Select(number => $"new{number}")]);

        for (int start = 0; start < 2; start++)
        {
            ahead.Start();
            await UntilHealthSaysAsync(cluster, restored[0], "has committed writes that the leader lacks");
            Assert.Equal(HttpStatusCode.ServiceUnavailable, (await ClusterTests.GetAsync(ahead, "/v2/keys/only-here")).Status);
            await ahead.EndAsync("KILL");
        }

        await WriteAsync(cluster, restored[1], "meanwhile");
        ahead.Arguments = ["--force-new-cluster"];
        ahead.Start();
        await cluster.UntilAsync(() => HasAsync(ahead, "only-here"), _patience, "the advised command does not bring the writes back");
    }

    [Fact]
    public async Task A_member_refuses_a_snapshot_without_room_and_catches_up_when_there_is()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--snapshot-count", "10");
        var leader = await cluster.LeaderAsync();
        var full = cluster.Members.First(member => member != leader);
        await full.EndAsync("TERM");
        await ShellAsync("mv \"$0\" \"$0.before\"", full.DataDirectory);
        await using var disk = await SmallDisk.MountAsync(full.DataDirectory, "64m");
        await ShellAsync("cp -a \"$0.before/.\" \"$0\"", full.DataDirectory);
        for (int key = 0; key < 45; key++)
        {
            await ClusterTests.PutAsync(leader, $"k{key}", new string('x', key < 20 ? 1_000_000 : 1));
        }

        disk.FillUp(leaving: 8 << 20);
        full.Start();
        await UntilHealthSaysAsync(cluster, leader, "cannot save the leader's snapshot");
        await Task.Delay(TimeSpan.FromSeconds(3), TestContext.Current.CancellationToken);

        Assert.InRange(Regex.Count(full.Log, "cannot save the snapshot"), 1, 9);
        disk.MakeRoom();
        await cluster.UntilAsync(() => HasAsync(full, "k44"), 2 * _patience, "the member stays behind");
    }

    [Fact]
    public async Task A_member_catches_up_with_a_leader_that_has_joined_after_the_end_of_its_log()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var (first, behind) = (cluster.Members[0], cluster.Members[2]);
        await behind.EndAsync("KILL");
        await WriteAsync(cluster, first, "before");
        var joining = await cluster.AddMachineAsync("m4");
        var (_, added) = await TestCluster.CtlAsync(first, "member", "add", "m4", joining.PeerUrl);
        string id = Regex.Match(added, @"ID (\w+)").Groups[1].Value;
        string list = string.Join(',', cluster.Members.Select(member => $"{member.Name}={member.PeerUrl}"));
        joining.Arguments = [.. first.Arguments.Take(4), "--initial-cluster", list, "--initial-cluster-state", "existing"];
        joining.Start();
        await cluster.UntilAsync(MoveLeaderAsync, _patience, "the new member does not lead");
        await WriteAsync(cluster, first, "after");

        behind.Start();

        await cluster.UntilAsync(() => HasAsync(behind, "after"), _patience, "the member stays behind");

        async Task<bool> MoveLeaderAsync()
        {
            using var reply = await Daemon.Http.PutAsync(new Uri($"{first.ClientUrl}/v2/members/leader/{id}"), content: null);
            return reply.IsSuccessStatusCode;
        }
    }

    /// <summary>Kills all members and the leader alone, in turn. COREUTIL_CRASH_ROUNDS makes the run longer.</summary>
    [Fact]
    public async Task All_members_answer_again_after_each_kill_under_load()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--snapshot-count", "200");
        using var end = new CancellationTokenSource();
        int[] acknowledged = new int[16];
        var writers = Task.WhenAll(acknowledged.Select((_, writer) => KeepWritingAsync(writer)));
        try
        {
            for (int round = 0; round < TestSetting.Of("COREUTIL_CRASH_ROUNDS", 4); round++)
            {
                int before = acknowledged.Sum();
                await cluster.UntilAsync(() => Task.FromResult(acknowledged.Sum() >= before + 100), _patience, "no write succeeds");
                ClusterMember[] killed = round % 2 == 0 ? [.. cluster.Members] : [await cluster.LeaderAsync()];
                await Task.WhenAll(killed.Select(member => member.EndAsync("KILL")));
                Array.ForEach(killed, member => member.Start());
                foreach (var member in cluster.Members)
                {
                    int writer = round % acknowledged.Length;
                    string last = $"w{writer}/{Volatile.Read(ref acknowledged[writer]) % 50}";
                    await cluster.UntilAsync(() => HasAsync(member, last), _patience / 2, $"{member.Name} lacks {last} in round {round}");
                }
            }
        }
        finally
        {
            await end.CancelAsync();
            await writers;
        }

        async Task KeepWritingAsync(int writer)
        {
            // The first key of each writer is there before the first kill.
            await WriteAsync(cluster, cluster.Members[writer % 3], $"w{writer}/0");
            while (!end.IsCancellationRequested)
            {
                bool isWritten = await TryWriteAsync(cluster.Members[writer % 3], $"w{writer}/{(acknowledged[writer] + 1) % 50}");
                Interlocked.Add(ref acknowledged[writer], isWritten ? 1 : 0);
                await Task.Delay(isWritten ? 10 : 50, CancellationToken.None);
            }
        }
    }

    private static Task StopAllAsync(TestCluster cluster) => Task.WhenAll(cluster.Members.Select(member => member.EndAsync("KILL")));

    private static async Task ShellAsync(string script, string directory) =>
        Assert.Equal(0, (await Published.RunAsync("sh", ["-c", script, directory])).ExitCode);

    private static Task<bool> HasAsync(ClusterMember member, string key) =>
        Daemon.SucceedsAsync($"{member.ClientUrl}/v2/keys/{key}?quorum=true");

    private static Task UntilHealthSaysAsync(TestCluster cluster, ClusterMember asked, string words) => cluster.UntilAsync(
        async () => (await TestCluster.CtlAsync(asked, "cluster-health")).Output.Contains(words, StringComparison.Ordinal),
        _patience,
        $"the health does not say '{words}'");

    private static async Task WriteAsync(TestCluster cluster, ClusterMember member, params string[] keys)
    {
        foreach (string key in keys)
        {
            await cluster.UntilAsync(() => TryWriteAsync(member, key), _patience, $"{key} cannot be written");
        }
    }

    private static async Task<bool> TryWriteAsync(ClusterMember member, string key)
    {
        try
        {
            return (await ClusterTests.PutAsync(member, key, "v")).Status is HttpStatusCode.OK or HttpStatusCode.Created;
        }
        catch (Exception down) when (down is HttpRequestException or TaskCanceledException or SocketException)
        {
            return false;
        }
    }
}
