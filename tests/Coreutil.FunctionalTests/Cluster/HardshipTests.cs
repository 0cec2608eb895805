using System.Collections.Concurrent;
using System.Net;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>Rolling restarts and full disks.</summary>
public sealed class HardshipTests
{
    // A stopping member may close a connection before it has answered. All answers must be successful, and running members must not close a connection.
    [Fact]
    public async Task A_rolling_restart_fails_no_request_to_a_running_member()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        using var until = new CancellationTokenSource();
        var failures = new ConcurrentBag<string>();
        int answered = 0;
        ClusterMember? stopping = null;
        Task[] clients = [.. Enumerable.Range(0, 12).Select(number => WriteAsync(cluster.Members[number % 3], number))];

        foreach (var member in cluster.Members)
        {
            await Task.Delay(300, TestContext.Current.CancellationToken);
            Volatile.Write(ref stopping, member);
            await member.EndAsync("TERM");
            member.Start();
            await cluster.UntilHealthyAsync();
        }

        await until.CancelAsync();
        await Task.WhenAll(clients);
        Assert.True(failures.IsEmpty, $"{failures.Count} of {answered}:\n{string.Join('\n', failures.Take(10))}\n{cluster.Logs}");
        Assert.True(answered > 300, $"only {answered} answers");

        async Task WriteAsync(ClusterMember member, int client)
        {
            using var http = new HttpClient { Timeout = TimeSpan.FromSeconds(20) };
            for (int write = 0; !until.IsCancellationRequested; write++)
            {
                try
                {
                    using var form = new FormUrlEncodedContent([KeyValuePair.Create("value", "v")]);
                    using var reply = await http.PutAsync(new Uri($"{member.ClientUrl}/v2/keys/c{client}"), form, CancellationToken.None);
                    Interlocked.Increment(ref answered);
                    if (!reply.IsSuccessStatusCode)
                    {
                        failures.Add($"{member.Name}: {(int)reply.StatusCode} {await reply.Content.ReadAsStringAsync(CancellationToken.None)}");
                    }
                }
                catch (HttpRequestException) when (Volatile.Read(ref stopping) == member)
                {
                    await Task.Delay(20, CancellationToken.None);
                }
                catch (Exception broken) when (broken is HttpRequestException or TaskCanceledException)
                {
                    failures.Add($"{member.Name}: {broken.Message}");
                }
            }
        }
    }

    // First the disk of a follower becomes full. The others continue, and the follower still serves reads and catches up when it has space again. Then the disk
    // of the leader becomes full.
    [Fact]
    public async Task A_full_disk_stops_only_its_own_member_and_only_for_a_while()
    {
        await using var cluster = await TestCluster.PrepareAsync(3);
        string list = string.Join(',', cluster.Members.Select(member => $"{member.Name}={member.PeerUrl}"));
        var disks = new Dictionary<ClusterMember, SmallDisk>();
        try
        {
            foreach (var member in cluster.Members)
            {
                disks[member] = await SmallDisk.MountAsync(member.DataDirectory, "24m");
                member.Arguments = ["--heartbeat-interval", "50", "--election-timeout", "500", "--initial-cluster", list];
                member.Start();
            }

            await cluster.UntilHealthyAsync();
            foreach (bool isLeader in (bool[])[false, true])
            {
                var leader = await cluster.LeaderAsync();
                var full = isLeader ? leader : cluster.Members.First(member => member != leader);
                var other = cluster.Members.First(member => member != full);
                disks[full].FillUp();
                await UntilOnlyUnhealthyAsync(cluster, full);

                // The writes must also use up the space that the log has reserved in advance.
                int written = 0;
                string value = new('x', 100_000);
                await cluster.UntilAsync(async () =>
                {
                    try
                    {
                        written += (await ClusterTests.PutAsync(other, $"k{written % 3}", value)).Status is HttpStatusCode.OK or HttpStatusCode.Created ? 1 : 0;
                    }
                    catch (TaskCanceledException)
                    {
                        // Writes fail until another member has taken over.
                    }

                    return written > 60;
                }, TimeSpan.FromSeconds(60), $"the others do not go on beside {full.Name}");
                Assert.Contains("no space left on the disk", full.Log, StringComparison.Ordinal);
                Assert.Equal(HttpStatusCode.OK, (await ClusterTests.GetAsync(full, "/v2/keys/k0")).Status);
                await UntilOnlyUnhealthyAsync(cluster, full);

                disks[full].MakeRoom();
                await cluster.UntilHealthyAsync();
                Assert.Equal(HttpStatusCode.Created, (await ClusterTests.PutAsync(full, $"through-{full.Name}-{isLeader}", "1")).Status);
            }
        }
        finally
        {
            foreach (var member in cluster.Members)
            {
                await member.DisposeAsync();
            }

            foreach (var disk in disks.Values)
            {
                await disk.DisposeAsync();
            }
        }
    }

    /// <summary>Waits until every member, also the one with the full disk, blames that disk and no other member.</summary>
    private static async Task UntilOnlyUnhealthyAsync(TestCluster cluster, ClusterMember full)
    {
        Assert.Contains("\netcd_server_disk_full 1\n", (await ClusterTests.GetAsync(full, "/metrics")).Body, StringComparison.Ordinal);
        foreach (var asked in cluster.Members)
        {
            await cluster.UntilAsync(
                async () =>
                {
                    var (code, output) = await TestCluster.CtlAsync(asked, "--strict", "cluster-health");
                    string collected = (await ClusterTests.GetAsync(asked, "/v2/stats/health")).Body;
                    return code == 5
                        && output.Contains($"{full.ClientUrl}: no space left", StringComparison.Ordinal)
                        && output.Contains("2 of 3 members are healthy", StringComparison.Ordinal)
                        && collected.Contains($"\"{full.Name}\",\"health\":\"false\",\"reason\":\"no space left", StringComparison.Ordinal)
                        && collected.AsSpan().Count("\"health\":\"true\"") == 2;
                },
                TimeSpan.FromSeconds(60),
                $"{asked.Name} does not name the full disk of {full.Name}");
        }
    }
}
