using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>A cluster from the view of its operators and clients. Members join and leave, lose their connections, or belong to another cluster.</summary>
public sealed class ClusterTests
{
    [Fact]
    public async Task Every_member_answers_and_knows_the_leader()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = await cluster.LeaderAsync();

        foreach (var member in cluster.Members)
        {
            Assert.Equal(HttpStatusCode.Created, (await PutAsync(member, $"by-{member.Name}", "1")).Status);
            Assert.Contains($"by-{member.Name}", (await GetAsync(member, "/v2/keys/?quorum=true")).Body, StringComparison.Ordinal);
            Assert.Contains(leader.PeerUrl, (await GetAsync(member, "/v2/leader")).Body, StringComparison.Ordinal);
            Assert.Equal(member == leader ? HttpStatusCode.OK : HttpStatusCode.Forbidden, (await GetAsync(member, "/v2/stats/leader")).Status);
            Assert.Contains(member == leader ? "StateLeader" : "StateFollower", (await GetAsync(member, "/v2/stats/self")).Body, StringComparison.Ordinal);
            Assert.Contains("/_etcd/machines/m3", (await GetAsync(member, "/v2/keys/_etcd/machines")).Body, StringComparison.Ordinal);
        }

        Assert.Contains("\"success\"", (await GetAsync(leader, "/v2/stats/leader")).Body, StringComparison.Ordinal);
        var (healthCode, health) = await TestCluster.CtlAsync(leader, "cluster-health");
        Assert.Equal((0, 3), (healthCode, health.Split("is healthy: got healthy result").Length - 1));
    }

    [Fact]
    public async Task An_administrator_can_select_the_leader()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = await cluster.LeaderAsync();
        var heir = cluster.Members.First(member => member != leader);
        string id = (await TestCluster.CtlAsync(leader, "member", "list")).Output.Split('\n').Single(line => line.Contains($"name={heir.Name} ", StringComparison.Ordinal)).Split(':')[0];

        Assert.Equal((0, $"Member {id} leads the cluster\n"), await MoveAsync());
        Assert.Equal(heir, await cluster.LeaderAsync());
        Assert.Equal((0, $"Member {id} leads the cluster\n"), await MoveAsync());

        await heir.EndAsync("KILL");
        await cluster.LeaderAsync();
        Assert.Equal((1, $"member {id} cannot lead now: it is not connected to the leader, or too far behind\n"), await MoveAsync());

        // etcdctl reaches only one member, which is a follower at first.
        async Task<(int ExitCode, string Output)> MoveAsync()
        {
            var outcome = await Published.RunAsync(
                Published.Link("etcdctl"),
                ["--timeout=30s", "--total-timeout=30s", "--no-sync", "--endpoint", cluster.Members.Single(member => member != heir && member != leader).ClientUrl, "member", "move-leader", id]);
            return (outcome.ExitCode, outcome.Output + outcome.Error);
        }
    }

    // One clock determines when a key expires, and the event has the same index on every member.
    [Fact]
    public async Task A_key_with_a_TTL_set_through_a_follower_expires_everywhere()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var follower = cluster.Members.First(member => member != cluster.LeaderAsync().Result);
        await PutAsync(follower, "brief", "1", ("ttl", "1"));

        await cluster.UntilAsync(async () =>
        {
            foreach (var member in cluster.Members)
            {
                if ((await GetAsync(member, "/v2/keys/brief")).Status != HttpStatusCode.NotFound)
                {
                    return false;
                }
            }

            return true;
        }, TimeSpan.FromSeconds(10), "the key does not expire");
    }

    // etcd.md §1.10. In contrast to upstream etcd, a watch ends on a member without a leader.
    [Fact]
    public async Task A_minority_serves_reads_and_refuses_writes()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var left = cluster.Members[0];
        await PutAsync(left, "k", "before");
        var watch = GetAsync(left, "/v2/keys/k?wait=true");
        await cluster.Members[1].EndAsync("KILL");
        await cluster.Members[2].EndAsync("KILL");
        await cluster.UntilAsync(async () => (await GetAsync(left, "/v2/members/leader")).Status == HttpStatusCode.ServiceUnavailable, TimeSpan.FromSeconds(10), "the isolated member still names a leader");

        Assert.Contains("\"value\":\"before\"", (await GetAsync(left, "/v2/keys/k")).Body, StringComparison.Ordinal);
        Assert.Equal("""{"message":"During election"}""", (await GetAsync(left, "/v2/members/leader")).Body);
        var health = await GetAsync(left, "/health");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, health.Status);
        Assert.StartsWith("""{"health": "false", "reason": "there is no leader""", health.Body, StringComparison.Ordinal);
        Assert.Contains("\"errorCode\":301", (await GetAsync(left, "/v2/leader")).Body, StringComparison.Ordinal);
        var write = PutAsync(left, "k", "after");
        var read = GetAsync(left, "/v2/keys/k?quorum=true");
        const string TimedOut = """{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: request timed out","index":0}""";
        Assert.Equal((HttpStatusCode.InternalServerError, TimedOut + "\n"), await write);
        Assert.Equal((HttpStatusCode.InternalServerError, TimedOut + "\n"), await read);
        Assert.Equal((HttpStatusCode.OK, ""), await watch);

        cluster.Members[1].Start();
        cluster.Members[2].Start();
        await cluster.UntilHealthyAsync();
        Assert.Contains("\"value\":\"before\"", (await GetAsync(cluster.Members[2], "/v2/keys/k?quorum=true")).Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_is_replaced_under_load_without_a_loss()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--snapshot-count", "100");
        using var clients = new RegisterClients([.. cluster.Members.Select(member => member.ClientUrl)], "replace-", 1);
        using var until = new CancellationTokenSource();
        var working = clients.RunAsync(until.Token);
        // After the third snapshot the log has lost its first entries. A new member then needs a snapshot.
        await cluster.UntilAsync(
            () => Task.FromResult(cluster.Members.All(member => Regex.Count(member.Log, "saved snapshot") >= 3)), TimeSpan.FromSeconds(60), "the members write too few snapshots");

        var leader = await cluster.LeaderAsync();
        int machine = cluster.Members.ToList().FindIndex(member => member != leader);
        var lost = cluster.Members[machine];
        await lost.EndAsync("KILL");
        string lostId = await IdOfAsync(leader, lost.Name);
        Assert.Equal($"Removed member {lostId} from cluster\n", (await TestCluster.CtlAsync(leader, "member", "remove", lostId)).Output);
        var (addCode, added) = await TestCluster.CtlAsync(leader, "member", "add", "m9", lost.PeerUrl);
        Assert.True(addCode == 0, added);
        var replacement = cluster.Replace(machine, "m9");
        replacement.Arguments =
        [
            "--heartbeat-interval", "50", "--election-timeout", "500", "--initial-cluster-state", "existing",
            "--initial-cluster", string.Join(',', cluster.Members.Select(member => $"{member.Name}={member.PeerUrl}")),
        ];
        replacement.Start();
        await cluster.UntilHealthyAsync();
        await until.CancelAsync();
        await working;
        await clients.ReadAllAsync();

        Assert.True(clients.FindViolation() is null, clients.FindViolation());
        Assert.Contains("installed a snapshot of the leader", replacement.Log, StringComparison.Ordinal);
        // A removed member can never return. With its old data it starts, is informed of its removal, and exits.
        Assert.Equal(HttpStatusCode.Gone, (await DeleteAsync(leader, $"/v2/members/{lostId}")).Status);
        lost.Arguments = replacement.Arguments;
        await replacement.EndAsync("TERM");
        lost.Start();
        await lost.UntilEndedAsync();
        Assert.Contains("the member has been permanently removed from the cluster", lost.Log, StringComparison.Ordinal);
    }

    // While a follower loads a snapshot, the leader must keep the entries after it. Otherwise the follower would always need another snapshot.
    [Fact]
    public async Task A_follower_that_was_away_catches_up_with_a_large_store_under_load()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--snapshot-count", "100");
        var leader = await cluster.LeaderAsync();
        var away = cluster.Members.First(member => member != leader);
        await away.EndAsync("KILL");
        string large = new('x', 500_000);
        for (int key = 0; key < 60; key++)
        {
            Assert.Equal(HttpStatusCode.Created, (await PutAsync(leader, $"large{key}", large)).Status);
        }

        using var clients = new RegisterClients([.. cluster.Members.Where(member => member != away).Select(member => member.ClientUrl)], "away-", 1);
        using var until = new CancellationTokenSource();
        var working = clients.RunAsync(until.Token);
        await cluster.UntilAsync(
            () => Task.FromResult(Regex.Count(leader.Log, "saved snapshot") >= 3), TimeSpan.FromSeconds(60), "the leader writes too few snapshots");

        away.Start();
        await cluster.UntilHealthyAsync();
        await until.CancelAsync();
        await working;

        Assert.InRange(Regex.Count(away.Log, "installed a snapshot of the leader"), 1, 2);
    }

    [Fact]
    public async Task A_removed_leader_transfers_the_leadership_and_exits()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = await cluster.LeaderAsync();
        var other = cluster.Members.First(member => member != leader);

        Assert.Equal(HttpStatusCode.NoContent, (await DeleteAsync(other, $"/v2/members/{await IdOfAsync(other, leader.Name)}")).Status);

        await leader.UntilEndedAsync();
        Assert.Contains("the member has been permanently removed from the cluster", leader.Log, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.Created, (await PutAsync(other, "after", "1")).Status);
        Assert.DoesNotContain(leader.Name, (await TestCluster.CtlAsync(other, "member", "list")).Output, StringComparison.Ordinal);
    }

    // In upstream etcd a cluster of one member has no quorum after the addition of a member that never starts.
    [Fact]
    public async Task A_new_member_that_never_starts_does_not_affect_the_quorum()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var only = cluster.Members[0];

        Assert.Equal(HttpStatusCode.Created, (await AddAsync(only, "http://10.255.0.1:2380")).Status);
        Assert.Equal(HttpStatusCode.Created, (await AddAsync(only, "http://10.255.0.2:2380")).Status);
        await only.EndAsync("KILL");
        only.Start();
        await cluster.UntilHealthyAsync();

        Assert.Equal(HttpStatusCode.Created, (await PutAsync(only, "k", "1")).Status);
        Assert.Equal(2, Regex.Count((await TestCluster.CtlAsync(only, "member", "list")).Output, "unstarted"));
    }

    // Administrators have lost clusters by these steps. Each is refused now.
    [Fact]
    public async Task Changes_that_would_lose_the_quorum_are_refused()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var one = cluster.Members[0];
        int told = one.Log.Length;
        await cluster.Members[2].EndAsync("KILL");
        await cluster.UntilAsync(() => Task.FromResult(one.Log[told..].Contains("is inactive", StringComparison.Ordinal)), TimeSpan.FromSeconds(20), "the member does not notice the loss");
        await cluster.LeaderAsync();

        var (status, reason) = await DeleteAsync(one, $"/v2/members/{await IdOfAsync(one, "m2")}");
        Assert.Equal(HttpStatusCode.InternalServerError, status);
        Assert.Contains("only 1 of the 2 remaining members would answer", reason, StringComparison.Ordinal);
        Assert.Equal((HttpStatusCode.Conflict, """{"message":"etcdserver: peerURL exists"}"""), await AddAsync(one, cluster.Members[2].PeerUrl));
        Assert.Equal((HttpStatusCode.NotFound, """{"message":"No such member: 12345"}"""), await DeleteAsync(one, "/v2/members/12345"));
    }

    [Fact]
    public async Task A_member_with_a_lost_disk_is_not_accepted_as_a_new_member()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var member = cluster.Members[1];
        await member.EndAsync("KILL");
        Directory.Delete(member.DataDirectory, recursive: true);

        member.Start();
        await member.UntilEndedAsync();
        Assert.Equal(1, member.ExitCode);
        Assert.Contains("has already been bootstrapped", member.Log, StringComparison.Ordinal);

        member.Arguments = [.. member.Arguments, "--initial-cluster-state", "existing"];
        member.Start();
        await member.UntilEndedAsync();
        Assert.Equal(1, member.ExitCode);
        Assert.Contains("has already been bootstrapped", member.Log, StringComparison.Ordinal);
        Assert.False(Directory.Exists(member.DataDirectory));
    }

    [Fact]
    public async Task Members_of_other_clusters_are_refused_and_both_sides_log_the_reason()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var ours = cluster.Members[0];
        var stranger = await cluster.AddMachineAsync("stranger");
        // The stranger assumes a common cluster with this member. Its token differs, and therefore its IDs too.
        stranger.Arguments = ["--initial-cluster-token", "other", "--initial-cluster", $"stranger={stranger.PeerUrl},m1={ours.PeerUrl}"];
        stranger.Start();

        await cluster.UntilAsync(
            () => Task.FromResult(ours.Log.Contains("cluster ID mismatch", StringComparison.Ordinal) && stranger.Log.Contains("cluster ID mismatch", StringComparison.Ordinal)),
            TimeSpan.FromSeconds(20), "no line");
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri($"{ours.PeerUrl}/raft/stream/message/8211f1d0f64f3269"));
        request.Headers.Add("X-Etcd-Cluster-Id", "ef37ad9dc622a7c4");
        request.Headers.Add("X-Server-Version", "2.3.8");
        using var reply = await Daemon.Http.SendAsync(request);

        // etcd 2 and 3 understand this response as one of their own peers.
        Assert.Equal((HttpStatusCode.PreconditionFailed, "incompatible version\n"), (reply.StatusCode, await reply.Content.ReadAsStringAsync()));
        await cluster.UntilAsync(
            () => Task.FromResult(ours.Log.Contains("it is an upstream etcd (version 2.3.8, cluster ef37ad9dc622a7c4)", StringComparison.Ordinal)), TimeSpan.FromSeconds(5), "no line");
        Assert.Equal(HttpStatusCode.Created, (await PutAsync(ours, "k", "1")).Status);
    }

    // The backup of a running member becomes a separate cluster. Members of the old cluster cannot join it.
    [Theory]
    [InlineData("backup --data-dir DATA --backup-dir COPY")]
    [InlineData("backup --from URL COPY")]
    public async Task A_backup_is_restored_as_a_new_cluster(string command)
    {
        await using var cluster = await TestCluster.StartAsync(3, "--snapshot-count", "50");
        var source = cluster.Members[0];
        for (int key = 0; key < 120; key++)
        {
            await PutAsync(source, $"k{key}", key.ToString(CultureInfo.InvariantCulture));
        }

        string copy = cluster.Directory("restored");
        Assert.Equal((0, ""), await TestCluster.CtlAsync(
            source, [.. command.Split(' ').Select(word => word switch { "DATA" => source.DataDirectory, "URL" => source.ClientUrl, "COPY" => copy, _ => word })]));
        var restored = await cluster.AddMachineAsync("restored");
        restored.Start();
        await restored.UntilEndedAsync();
        Assert.Equal(1, restored.ExitCode);
        Assert.Contains("--force-new-cluster", restored.Log, StringComparison.Ordinal);

        restored.Arguments = ["--force-new-cluster"];
        restored.Start();
        await cluster.UntilHealthyAsync();

        Assert.Contains("\"value\":\"119\"", (await GetAsync(restored, "/v2/keys/k119?quorum=true")).Body, StringComparison.Ordinal);
        using var members = JsonDocument.Parse((await GetAsync(restored, "/v2/members")).Body);
        var only = Assert.Single(members.RootElement.GetProperty("members").EnumerateArray());
        Assert.Equal(restored.PeerUrl, Assert.Single(only.GetProperty("peerURLs").EnumerateArray()).GetString());
        Assert.DoesNotContain(await ClusterIdAsync(restored), cluster.Members.Take(3).Select(member => ClusterIdAsync(member).Result));
        // The flag may stay in the unit file. The next start ignores it.
        string id = only.GetProperty("id").GetString()!;
        await restored.EndAsync("TERM");
        restored.Start();
        await cluster.UntilHealthyAsync();
        Assert.Equal(id, await IdOfAsync(restored, "restored"));
    }

    // The data may be changed by a faulty disk, by a user in the data directory, or by a bug in coreutil. The other members continue and name the faulty one.
    [Fact]
    public async Task A_member_with_changed_data_is_named_by_all_members()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--snapshot-count", "20", "--corruption-check-interval", "1000");
        for (int key = 0; key < 60; key++)
        {
            await PutAsync(cluster.Members[0], $"k{key}", $"value-{key}");
        }

        await cluster.UntilAsync(
            async () => !(await Task.WhenAll(cluster.Members.Select(member => GetAsync(member, "/metrics")))).Any(metrics => metrics.Body.Contains("\netcd_server_data_compared_index 0\n", StringComparison.Ordinal)),
            TimeSpan.FromSeconds(30), "the members were not compared");
        Assert.All(await AlarmsAsync(cluster), health => Assert.DoesNotContain("alarm", health, StringComparison.Ordinal));

        var leader = await cluster.LeaderAsync();
        var changed = cluster.Members.First(member => member != leader);
        await changed.EndAsync("TERM");
        for (int key = 0; key < 5; key++)
        {
            await PutAsync(leader, "while-away", "v");
        }

        await cluster.UntilAsync(
            async () => Regex.IsMatch((await GetAsync(leader, "/metrics")).Body, "\netcd_server_follower_lag_entries\\{follower=\"[0-9a-f]+\"\\} ([5-9]|[1-9][0-9]+)\n"),
            TimeSpan.FromSeconds(30), "the leader does not tell how far the member is behind");
        string snapshot = Directory.GetFiles(Path.Combine(changed.DataDirectory, "member", "snap"), "*.snap").Order(StringComparer.Ordinal).Last();
        Change(snapshot, "value-3", "VALUE-3");
        changed.Start();
        await cluster.UntilHealthyAsync();

        await cluster.UntilAsync(
            async () => (await AlarmsAsync(cluster)).All(health => health.Contains($"the data of {changed.Name} (", StringComparison.Ordinal)),
            TimeSpan.FromSeconds(60), "no member names the faulty one");
        Assert.Contains($"the data of {changed.Name} (", (await TestCluster.CtlAsync(leader, "cluster-health")).Output, StringComparison.Ordinal);
        Assert.Contains("\netcd_server_data_differs 1\n", (await GetAsync(leader, "/metrics")).Body, StringComparison.Ordinal);
        Assert.Contains($"the data of {changed.Name} (", leader.Log, StringComparison.Ordinal);
    }

    private static async Task<string[]> AlarmsAsync(TestCluster cluster) => [.. (await Task.WhenAll(cluster.Members.Select(member => GetAsync(member, "/health")))).Select(health => health.Body)];

    /// <summary>Changes a file and its checksum, as if the member had written it in this way.</summary>
    private static void Change(string file, string text, string other)
    {
        byte[] bytes = File.ReadAllBytes(file);
        int at = bytes.AsSpan().IndexOf(Encoding.ASCII.GetBytes(text));
        Assert.True(at > 0, $"{file} does not hold {text}");
        Encoding.ASCII.GetBytes(other).CopyTo(bytes, at);
        uint crc = uint.MaxValue;
        foreach (byte one in bytes.AsSpan(..^sizeof(uint)))
        {
            crc = BitOperations.Crc32C(crc, one);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(^sizeof(uint)..), ~crc);
        File.WriteAllBytes(file, bytes);
    }

    internal static async Task<(HttpStatusCode Status, string Body)> PutAsync(ClusterMember member, string key, string value, params (string Name, string Value)[] fields)
    {
        using var form = new FormUrlEncodedContent(fields.Append(("value", value)).Select(field => KeyValuePair.Create(field.Item1, field.Item2)));
        using var reply = await Daemon.Http.PutAsync(new Uri($"{member.ClientUrl}/v2/keys/{key}"), form);
        return (reply.StatusCode, await reply.Content.ReadAsStringAsync());
    }

    internal static async Task<(HttpStatusCode Status, string Body)> GetAsync(ClusterMember member, string path)
    {
        using var reply = await Daemon.Http.GetAsync(new Uri(member.ClientUrl + path));
        return (reply.StatusCode, await reply.Content.ReadAsStringAsync());
    }

    private static async Task<(HttpStatusCode Status, string Body)> DeleteAsync(ClusterMember member, string path)
    {
        using var reply = await Daemon.Http.DeleteAsync(new Uri(member.ClientUrl + path));
        return (reply.StatusCode, await reply.Content.ReadAsStringAsync());
    }

    private static async Task<(HttpStatusCode Status, string Body)> AddAsync(ClusterMember member, string peerUrl)
    {
        using var body = new StringContent($$"""{"peerURLs":["{{peerUrl}}"]}""");
        body.Headers.ContentType = new("application/json");
        using var reply = await Daemon.Http.PostAsync(new Uri($"{member.ClientUrl}/v2/members"), body);
        return (reply.StatusCode, await reply.Content.ReadAsStringAsync());
    }

    private static async Task<string> IdOfAsync(ClusterMember through, string name)
    {
        using var members = JsonDocument.Parse((await GetAsync(through, "/v2/members")).Body);
        return members.RootElement.GetProperty("members").EnumerateArray()
            .First(member => member.GetProperty("name").GetString() == name).GetProperty("id").GetString()!;
    }

    private static async Task<string> ClusterIdAsync(ClusterMember member)
    {
        using var reply = await Daemon.Http.GetAsync(new Uri($"{member.ClientUrl}/v2/keys"));
        return reply.Headers.GetValues("X-Etcd-Cluster-Id").First();
    }
}
