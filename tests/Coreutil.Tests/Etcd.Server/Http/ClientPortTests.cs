using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server.Consensus;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Http;

/// <summary>The v2 API from the request to the answer (etcd.md §1 to §3).</summary>
public sealed class ClientPortTests
{
    [Fact]
    public async Task A_key_is_created_read_changed_and_deleted()
    {
        await using var port = await ClientPort.OpenAsync();

        var made = await port.SendAsync("PUT", "/v2/keys/k", "value=1");
        var read = await port.SendAsync("GET", "/v2/keys/k?quorum=true");
        var changed = await port.SendAsync("PUT", "/v2/keys/k?prevValue=1", "value=2");
        var refused = await port.SendAsync("PUT", "/v2/keys/k?prevValue=1", "value=3");
        var deleted = await port.SendAsync("DELETE", "/v2/keys/k");
        var missing = await port.SendAsync("GET", "/v2/keys/k");

        Assert.Equal((201, "2", """{"action":"set","node":{"key":"/k","value":"1","modifiedIndex":2,"createdIndex":2}}"""), (made.Status, made.Index, made.Body.Trim()));
        Assert.Equal((200, "2", """{"action":"get","node":{"key":"/k","value":"1","modifiedIndex":2,"createdIndex":2}}"""), (read.Status, read.Index, read.Body.Trim()));
        Assert.Equal((200, "3"), (changed.Status, changed.Index));
        Assert.Equal((412, "3", """{"errorCode":101,"message":"Compare failed","cause":"[1 != 2]","index":3}"""), (refused.Status, refused.Index, refused.Body.Trim()));
        Assert.Equal((200, "4"), (deleted.Status, deleted.Index));
        Assert.Equal((404, "4"), (missing.Status, missing.Index));
        Assert.Equal($"{port.Member.Loop.AppliedIndex}", deleted.Headers["X-Raft-Index"]);
        Assert.Equal("7", missing.Headers["X-Etcd-Cluster-Id"]);
    }

    [Theory]
    [InlineData("", 1, 1)]
    [InlineData("&x-batch=true", 1, 3)]
    [InlineData("&x-batch=true", 200_000, 2)]
    public async Task A_long_poll_gets_a_limited_batch_of_past_events_if_it_asks_for_one(string option, int size, int events)
    {
        await using var port = await ClientPort.OpenAsync();
        foreach (string key in (string[])["d/0", "other", "d/1", "d/2"])
        {
            await port.SendAsync("PUT", $"/v2/keys/{key}", $"value={new string('v', size)}");
        }

        var past = await port.SendAsync("GET", $"/v2/keys/d?wait=true&recursive=true&waitIndex=2{option}");

        Assert.Equal(
            Enumerable.Range(0, events).Select(number => $"/d/{number}"),
            past.Body.TrimEnd().Split('\n').Select(line => EtcdJson.ReadEvent(System.Text.Encoding.UTF8.GetBytes(line)).Node.Key));
    }

    [Fact]
    public async Task A_long_poll_ends_with_one_event_and_a_stream_with_the_watch()
    {
        await using var port = await ClientPort.OpenAsync();
        await port.SendAsync("PUT", "/v2/keys/d/a", "value=1");
        var next = port.SendAsync("GET", "/v2/keys/d?wait=true&recursive=true");
        var past = port.SendAsync("GET", "/v2/keys/d/?wait=true&recursive=true&waitIndex=2");
        var stream = port.SendAsync("GET", "/v2/keys/d?wait=true&recursive=true&stream=true&waitIndex=2");
        Assert.False(next.IsCompleted);

        await port.SendAsync("PUT", "/v2/keys/d/b", "value=2");
        await port.SendAsync("PUT", "/v2/keys/d/c", "value=3");

        Assert.Contains("\"key\":\"/d/a\"", Assert.Single((await past).Body.TrimEnd().Split('\n')), StringComparison.Ordinal);
        Assert.Contains("\"key\":\"/d/b\"", Assert.Single((await next).Body.TrimEnd().Split('\n')), StringComparison.Ordinal);
        Assert.Equal("2", (await next).Index);
        Assert.Equal(1, port.Member.Watchers.Count);
        port.Member.Watchers.EndAll();
        Assert.Equal(3, (await stream).Body.TrimEnd().Split('\n').Length);
        Assert.Equal(0, port.Member.Watchers.Count);
    }

    [Fact]
    public async Task The_number_of_watches_is_limited_until_one_ends()
    {
        await using var port = await ClientPort.OpenAsync(new EtcdConfig { MaximumWatches = 2 });
        await port.SendAsync("PUT", "/v2/keys/k", "value=1");
        const string Next = "/v2/keys/k?wait=true";
        const string Past = Next + "&waitIndex=2";
        Task<Answer>[] taken = [port.SendAsync("GET", Next), port.SendAsync("GET", Next)];

        Assert.Equal(500, (await port.SendAsync("GET", Past)).Status);
        port.Member.Watchers.EndAll();

        Assert.Equal([200, 200], (await Task.WhenAll(taken)).Select(answer => answer.Status));
        Assert.Equal(200, (await port.SendAsync("GET", Past)).Status);
    }

    [Fact]
    public async Task The_statistics_count_each_expired_key()
    {
        await using var port = await ClientPort.OpenAsync();
        await port.SendAsync("PUT", "/v2/keys/a", "value=1&ttl=1");
        await port.SendAsync("PUT", "/v2/keys/b", "value=1&ttl=1");

        await port.Member.TickAsync(20);

        Assert.Contains("\"expireCount\":2", (await port.SendAsync("GET", "/v2/stats/store")).Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Keys_in_order_are_named_after_the_index_that_creates_them()
    {
        await using var port = await ClientPort.OpenAsync();
        foreach (int index in (int[])[2, 3])
        {
            Assert.Equal(
                $$$"""{"action":"create","node":{"key":"/q/{{{index:D20}}}","value":"v","modifiedIndex":{{{index}}},"createdIndex":{{{index}}}}}""",
                (await port.SendAsync("POST", "/v2/keys/q", "value=v")).Body.Trim());
        }
    }

    // Upstream etcd prints a rate only if there is traffic.
    [Fact]
    public async Task The_statistics_contain_the_traffic_with_the_other_members()
    {
        await using var port = await ClientPort.OpenAsync();
        port.Local.Transport.Follow([new Member(1, "m1", [], []), new Member(2, "m2", [], [])]);
        var statistics = port.Local.Transport.Find(LoopMember.Second)!.Statistics;
        Assert.DoesNotContain("Rate", await ReadAsync("self"), StringComparison.Ordinal);

        statistics.OnSend(LoopMember.Append(LoopMember.Self, 1, default, 0));
        port.Member.Time.Advance(TimeSpan.FromSeconds(1));
        Assert.Contains("\"sendAppendRequestCnt\":1,\"sendPkgRate\":0.1}", await ReadAsync("self"), StringComparison.Ordinal);

        statistics.OnSend(LoopMember.Append(LoopMember.Self, 1, default, 0, LoopMember.Set("/k")));
        port.Member.Time.Advance(TimeSpan.FromSeconds(1));
        statistics.OnReceive(new Message.AnswerAppend(LoopMember.Second, LoopMember.Self, 1, 1, IsRejected: false, default), bytes: 1);
        statistics.CountFailure();
        Assert.Contains("\"sendAppendRequestCnt\":2,\"sendPkgRate\":0.2,\"sendBandwidthRate\":", await ReadAsync("self"), StringComparison.Ordinal);
        Assert.Equal(
            """{"leader":"1","followers":{"2":{"latency":{"current":1000,"average":1000,"standardDeviation":0,"minimum":1000,"maximum":1000},"counts":{"fail":1,"success":1}}}}""",
            await ReadAsync("leader"));

        async Task<string> ReadAsync(string what) => (await port.SendAsync("GET", $"/v2/stats/{what}")).Body.Trim();
    }

    [Fact]
    public async Task The_metrics_show_whether_there_is_a_leader_and_how_often_it_changed()
    {
        await using var port = await ClientPort.OpenAsync(members: 3);
        for (int leaders = 1; leaders <= 2; leaders++)
        {
            await port.Member.ReceiveAsync(LoopMember.Heartbeat(LoopMember.Second, 1));
            await AssertShownAsync("etcd_server_has_leader 1");
            await port.Member.TickAsync(20);
            await AssertShownAsync("etcd_server_has_leader 0");
            await AssertShownAsync($"etcd_server_leader_changes_seen_total {leaders}");
        }

        async Task AssertShownAsync(string line) => Assert.Contains(line, (await port.SendAsync("GET", "/metrics")).Body.Split('\n'));
    }

    [Fact]
    public async Task The_metrics_contain_the_sizes_of_store_snapshot_and_log()
    {
        await using var port = await ClientPort.OpenAsync();
        await port.SendAsync("PUT", "/v2/keys/k", "value=1");
        SnapshotFile.Write(port.Member.SnapshotDirectory, new StoreSnapshot(new(1, 0x1f), port.Member.Store.View, []));
        long size = new FileInfo(Assert.Single(Directory.GetFiles(port.Member.SnapshotDirectory))).Length;

        string[] lines = (await port.SendAsync("GET", "/metrics")).Body.Split('\n');

        Assert.Contains("etcd_snapshot_last_index 31", lines);
        Assert.Contains($"etcd_snapshot_last_size_bytes {size}", lines);
        Assert.Contains($"etcd_wal_size_bytes {size}", lines); // in this test the directory of the log is also that of the snapshots
        Assert.Contains("etcd_store_history_events 1", lines);
        Assert.Contains("etcd_store_history_bytes 128", lines);
    }

    [Fact]
    public async Task A_watch_ends_when_its_user_loses_the_permission()
    {
        await using var port = await ClientPort.OpenAsync();
        await port.Member.Propose(LoopMember.User("root"));
        await port.SendAsync("PUT", "/v2/auth/enable");
        using var received = new MemoryStream();
        const string watch = "/v2/keys/k?wait=true&stream=true";
        var stream = Answer.OfAsync(port.Ports.Clients, "GET", watch, new HeaderDictionary(), [], received).Soon();
        await port.SendAsync("PUT", "/v2/keys/k", "value=1");

        // The right is checked when an event is sent, so an event that still waits would be withheld too.
        await Eventually.IsTrueAsync(() => received.Length > 0, "the first event is not sent");
        var revoked = await port.SendAsync("PUT", "/v2/auth/roles/guest", """{"role":"guest","revoke":{"kv":{"read":["/*"],"write":["/*"]}}}""", user: "root:root");
        await port.SendAsync("PUT", "/v2/keys/k", "value=2", user: "root:root");

        Assert.Equal(200, revoked.Status);
        Assert.Equal(401, (await port.SendAsync("PUT", "/v2/keys/k", "value=3")).Status);
        Assert.Contains("\"value\":\"1\"", Assert.Single((await stream).Body.TrimEnd().Split('\n')), StringComparison.Ordinal);
    }

    // etcd.md §3: any client may read whether authentication is enabled. All other paths need the user root.
    [Fact]
    public async Task All_administration_needs_root_while_authentication_is_enabled()
    {
        await using var port = await ClientPort.OpenAsync();
        await port.Member.Propose(LoopMember.User("root"));
        await port.Member.Propose(LoopMember.User("ann"));
        Assert.Equal(201, (await port.SendAsync("PUT", "/v2/auth/roles/guest", """{"role":"guest","permissions":{"kv":{"read":["/open"],"write":[]}}}""")).Status);
        Assert.Equal(200, (await port.SendAsync("PUT", "/v2/auth/enable")).Status);
        (string Method, string Target)[] requests =
        [
            ("GET", "/v2/auth/users"), ("GET", "/v2/auth/users/ann"), ("DELETE", "/v2/auth/users/none"), ("GET", "/v2/auth/roles"), ("DELETE", "/v2/auth/roles/none"),
            ("DELETE", "/v2/auth/enable"), ("POST", "/v2/members"), ("DELETE", "/v2/members/1"), ("PUT", "/v2/members/1"), ("PUT", "/v2/keys/k"), ("GET", "/v2/keys/k"),
            ("GET", "/v2/backup"),
        ];

        foreach (var (method, target) in requests)
        {
            Assert.Equal(401, (await port.SendAsync(method, target)).Status);
            Assert.Equal(401, (await port.SendAsync(method, target, user: "ann:ann")).Status);
            Assert.NotEqual(401, (await port.SendAsync(method, target, user: "root:root")).Status);
            await port.SendAsync("PUT", "/v2/auth/enable", user: "root:root");
        }

        Assert.Contains("true", (await port.SendAsync("GET", "/v2/auth/enable")).Body, StringComparison.Ordinal);
        Assert.Equal(200, (await port.SendAsync("GET", "/v2/members")).Status);
    }

    [Fact]
    public async Task Members_are_added_changed_and_removed_by_their_ids()
    {
        await using var port = await ClientPort.OpenAsync(new EtcdConfig { IsReconfigurationStrict = false });

        var listed = await port.SendAsync("GET", "/v2/members");
        var taken = await port.SendAsync("POST", "/v2/members", """{"peerURLs":["http://m1:2380"]}""");
        var malformed = await port.SendAsync("POST", "/v2/members", """{"peerURLs":["m9"]}""");
        var kept = await port.SendAsync("PUT", "/v2/members/1", """{"peerURLs":["http://m1:2380"]}""");
        var changed = await port.SendAsync("PUT", "/v2/members/1", """{"peerURLs":["http://m1:9999"]}""");
        var unknown = await port.SendAsync("DELETE", "/v2/members/2");
        var only = await port.SendAsync("DELETE", "/v2/members/1");
        var added = await port.SendAsync("POST", "/v2/members", """{"peerURLs":["http://m2:2380"]}""");

        await port.Member.SettleAsync();
        Assert.Equal("""{"members":[{"id":"1","name":"","peerURLs":["http://m1:2380"],"clientURLs":[]}]}""", listed.Body.Trim());
        Assert.Equal([409, 400, 204, 204, 404, 500, 201], new[] { taken, malformed, kept, changed, unknown, only, added }.Select(answer => answer.Status));
        Assert.Equal(["http://m1:9999"], port.Member.Peers.Followed.Single(known => known.Id == 1).PeerUrls.AsEnumerable());
        Assert.Equal(2, port.Member.Peers.Followed.Length);
    }

    [Fact]
    public async Task A_member_that_cannot_reach_the_others_is_not_added()
    {
        await using var port = await ClientPort.OpenAsync();
        await port.SendAsync("PUT", "/v2/members/1", """{"peerURLs":["http://localhost:2380"]}""");

        var refused = await port.SendAsync("POST", "/v2/members", """{"peerURLs":["http://10.0.0.2:2380"]}""");

        Assert.Equal(409, refused.Status);
        Assert.Contains("etcdctl member update 1 http://ADDRESS:2380", refused.Body, StringComparison.Ordinal);
        Assert.Single(ClusterRecords.Members(port.Member.Store.View));
    }

    // Two of the three other members do not answer. Without the removed one the rest would have no quorum.
    [Fact]
    public async Task A_member_is_not_removed_if_too_few_of_the_others_answer()
    {
        await using var port = await ClientPort.OpenAsync(members: 3);

        Assert.Equal(500, (await port.SendAsync("DELETE", "/v2/members/3")).Status);

        Assert.Equal(3, ClusterRecords.Members(port.Member.Store.View).Length);
    }

    [Fact]
    public async Task Two_simultaneous_removals_leave_one_member()
    {
        await using var port = await ClientPort.OpenAsync(members: 2);
        ulong last = 0;
        foreach (ulong id in (ulong[])[2, 1])
        {
            var removal = new MembershipRecord(default, MembershipChangeKind.Remove, id, []).ToChange();
            var entry = new Entry(++last, 1, EntryKind.MembershipChange, removal.Encode());
            await port.Member.ReceiveAsync(new Message.Append(LoopMember.Second, LoopMember.Self, 1, last == 1 ? default : new(1, last - 1), [entry], last));
        }

        Assert.Equal([1ul], ClusterRecords.Members(port.Member.Store.View).Select(known => known.Id));
        Assert.False(port.Member.Loop.Removed.IsCompleted);
    }

    // Upstream etcd detects an isolated member by its log, which does not grow. coreutil asks the quorum instead.
    [Fact]
    public async Task A_member_is_healthy_while_it_has_a_leader_with_a_quorum()
    {
        await using var alone = await ClientPort.OpenAsync();
        await using var cutOff = await ClientPort.OpenAsync(new EtcdConfig { ElectionTimeout = TimeSpan.FromMilliseconds(20) }, members: 3);

        Assert.Equal((200, """{"health": "true"}"""), ((await alone.SendAsync("GET", "/health")).Status, (await alone.SendAsync("GET", "/health")).Body));
        Assert.Equal(200, (await alone.SendAsync("GET", "/health?member=1")).Status);
        Assert.Equal(503, (await alone.SendAsync("GET", "/health?member=2")).Status);
        Assert.Equal(503, (await cutOff.SendAsync("GET", "/health")).Status);
        Assert.Equal(503, (await cutOff.SendAsync("GET", "/readyz")).Status);
        Assert.Equal(200, (await cutOff.SendAsync("GET", "/livez")).Status);
        await cutOff.Member.ReceiveAsync(LoopMember.Heartbeat(LoopMember.Second, 1));
        Assert.Equal(503, (await cutOff.SendAsync("GET", "/health")).Status);
        Assert.Equal("not current leader", (await cutOff.SendAsync("GET", "/v2/stats/leader")).Body.Split('"')[3]);
    }

    // After a broken connection the client tries another member. Patroni treats any response as the answer of the cluster. It stops its primary after a status
    // 500 without an error code of etcd.
    [Fact]
    public async Task A_stopped_member_closes_the_connection_without_an_answer()
    {
        var port = await ClientPort.OpenAsync();
        await using var server = await LoopbackServer.StartAsync(port.HandleAsync);
        using var client = new HttpClient { BaseAddress = server.Url };
        await port.DisposeAsync();

        using var value = new FormUrlEncodedContent([KeyValuePair.Create("value", "1")]);
        await Assert.ThrowsAsync<HttpRequestException>(() => client.PutAsync("/v2/keys/k", value).Soon());
        await Assert.ThrowsAsync<HttpRequestException>(() => client.GetAsync("/v2/keys/k?quorum=true").Soon());
    }

    [Fact]
    public async Task A_joining_member_gives_its_peers_no_old_list_of_members()
    {
        await using var port = await ClientPort.OpenAsync();
        var joining = port.NewPorts(local: port.With(port.Local.Self with { Id = 9 }));

        Assert.Equal(503, (await Answer.OfAsync(joining.Peers!, "GET", "/members", new HeaderDictionary(), [])).Status);
    }

    [Theory]
    [InlineData("GET", "/v2/keys/k")]
    [InlineData("POST", "/v3/kv/range")]
    [InlineData("GET", "/v2/members")]
    public async Task A_joining_member_answers_no_client_from_its_empty_store(string method, string target)
    {
        await using var port = await ClientPort.OpenAsync();
        var joining = port.NewPorts(local: port.With(port.Local.Self with { Id = 9 }));

        var answering = Answer.OfAsync(joining.Clients, method, target, new HeaderDictionary(), []);
        Assert.False(answering.IsCompleted);
        port.Member.Time.Advance(LoopMember.Times.Request);
        await Eventually.IsTrueAsync(IsAnsweredAfterTick, "the request waits for ever");

        Assert.Matches("^503 .*still receiving", $"{(await answering).Status} {(await answering).Body}");

        bool IsAnsweredAfterTick()
        {
            port.Member.Time.Advance(LoopMember.Times.Tick);
            return answering.IsCompleted;
        }
    }

    [Fact]
    public async Task The_list_of_voters_lacks_a_member_that_has_not_caught_up()
    {
        await using var port = await ClientPort.OpenAsync();
        string before = (await port.SendAsync("GET", "/v2/members")).Body;

        Assert.Equal(201, (await port.SendAsync("POST", "/v2/members", """{"peerURLs":["http://m2:2380"]}""")).Status);

        Assert.Equal(before, (await port.SendAsync("GET", "/v2/members/voters")).Body);
    }

    [Theory]
    [InlineData("GET", "/v2/keys//a/../b", 301)]
    [InlineData("PATCH", "/v2/keys/k", 405)]
    [InlineData("OPTIONS", "/v2/keys/k", 200)]
    [InlineData("GET", "/v3/keys", 404)]
    [InlineData("GET", "/version", 200)]
    [InlineData("POST", "/version", 405)]
    [InlineData("GET", "/v2/machines", 200)]
    [InlineData("GET", "/v2/leader", 200)]
    [InlineData("GET", "/v2/stats/self", 200)]
    [InlineData("GET", "/v2/stats/leader", 200)]
    [InlineData("GET", "/v2/stats/store", 200)]
    [InlineData("GET", "/metrics", 200)]
    [InlineData("GET", "/debug/vars", 200)]
    [InlineData("PUT", "/debug/vars", 405)]
    [InlineData("GET", "/livez", 200)]
    [InlineData("POST", "/livez", 405)]
    [InlineData("GET", "/readyz", 200)]
    [InlineData("GET", "/v2/members/leader", 200)]
    [InlineData("GET", "/v2/members/other", 404)]
    [InlineData("GET", "/discovery/health", 200)]
    [InlineData("GET", "/v2/keys/k?wait=true&waitIndex=1x", 400)]
    [InlineData("GET", "/v2/keys/%zz", 400)]
    [InlineData("PATCH", "/v2/members", 405)]
    [InlineData("PUT", "/v2/members", 405)]
    [InlineData("PUT", "/v2/members/x", 404)]
    [InlineData("DELETE", "/v2/members/x", 404)]
    [InlineData("PUT", "/v2/members/leader/2", 404)]
    [InlineData("PATCH", "/v2/auth/users/ann", 405)]
    public async Task Each_path_has_a_handler(string method, string target, int status)
    {
        await using var port = await ClientPort.OpenAsync();

        Assert.Equal(status, (await port.SendAsync(method, target)).Status);
    }

    // Recorded from etcd 3.4 with --enable-v2. The last rows are those of etcd 0.4 and coreutil's own.
    [Theory]
    [InlineData("/v2/keys/k", "HEAD,GET,PUT,POST,DELETE")]
    [InlineData("/v2/members/1", "GET,POST,DELETE,PUT")]
    [InlineData("/v2/machines", "GET,HEAD")]
    [InlineData("/v2/stats/self", "GET")]
    [InlineData("/v2/stats/leader", "GET")]
    [InlineData("/v2/stats/store", "GET")]
    [InlineData("/version", "GET")]
    [InlineData("/health", "GET")]
    [InlineData("/debug/vars", "GET")]
    [InlineData("/config/local/log", "PUT")]
    [InlineData("/v2/auth/enable", "GET,PUT,DELETE")]
    [InlineData("/v2/auth/users", "GET")]
    [InlineData("/v2/auth/users/x", "GET,PUT,DELETE")]
    [InlineData("/v2/auth/roles", "GET")]
    [InlineData("/v2/auth/roles/x", "GET,PUT,DELETE")]
    [InlineData("/metrics", "GET,HEAD,PUT,POST,DELETE,PATCH,TRACE,get")] // this path ignores the method
    [InlineData("/v2/leader", "GET,HEAD")]
    [InlineData("/livez", "GET")]
    [InlineData("/readyz", "GET")]
    public async Task A_wrong_method_is_refused_with_the_allowed_ones(string path, string allowed)
    {
        await using var port = await ClientPort.OpenAsync();
        Assert.Equal(200, (await port.SendAsync("OPTIONS", path)).Status);

        await AssertMethodsAsync(allowed, method => port.SendAsync(method, path));
    }

    internal static async Task AssertMethodsAsync(string allowed, Func<string, Task<Answer>> sendAsync)
    {
        foreach (string method in (string[])["GET", "HEAD", "PUT", "POST", "DELETE", "PATCH", "TRACE", "get"])
        {
            var answer = await sendAsync(method);
            bool isAllowed = allowed.Split(',').Contains(method);
            Assert.Equal((method, isAllowed ? "" : allowed), (method, answer.Headers.Allow.ToString()));
            Assert.Equal((method, isAllowed), (method, answer.Status != 405));
            Assert.Equal((method, isAllowed || method == "HEAD" ? null : "Method Not Allowed\n"), (method, answer.Status == 405 && method != "HEAD" ? answer.Body : null));
        }
    }

    // Only the settings of the members change the cluster. A key with the same name does not.
    [Fact]
    public async Task A_key_does_not_change_the_configuration_of_the_cluster()
    {
        await using var port = await ClientPort.OpenAsync();

        Assert.Equal(201, (await port.SendAsync("PUT", "/v2/keys/_etcd/config", """value={"activeSize":3,"removeDelay":2}""")).Status);

        Assert.False(AdminConfig.IsSet(port.Member.Store.View));
        Assert.Contains("activeSize\\\":9", (await port.SendAsync("GET", "/v2/keys/_etcd/config")).Body, StringComparison.Ordinal);
    }

    // The list of machines in etcd 0.4. It omits members that were added and have not started yet, because they have no name.
    [Fact]
    public async Task A_member_is_listed_as_a_machine_after_it_has_published_its_name()
    {
        await using var port = await ClientPort.OpenAsync();
        Assert.Equal(404, (await port.SendAsync("GET", "/v2/keys/_etcd/machines")).Status);

        await port.Member.Propose(LoopMember.Set("/members/1/attributes", """{"name":"m1","clientURLs":["http://m1:2379"]}""") with { Space = StoreSpace.Cluster });

        Assert.Contains(
            "\"key\":\"/_etcd/machines/m1\",\"value\":\"etcd=http%3A%2F%2Fm1%3A2379\\u0026raft=http%3A%2F%2Fm1%3A2380\"",
            (await port.SendAsync("GET", "/v2/keys/_etcd/machines")).Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_discovery_token_needs_the_permission_for_its_key()
    {
        await using var port = await ClientPort.OpenAsync();
        await port.Member.Propose(LoopMember.User("root"));
        await port.SendAsync("PUT", "/v2/auth/roles/guest", """{"role":"guest","permissions":{"kv":{"read":["/*"],"write":[]}}}""");
        await port.SendAsync("PUT", "/v2/auth/enable");

        Assert.Equal(401, (await port.SendAsync("GET", "/discovery/new")).Status);
        Assert.Equal(200, (await port.SendAsync("GET", "/discovery/new", user: "root:root")).Status);
    }

    // A refusal within a millisecond would reveal that the user does not exist, because bcrypt takes tens of milliseconds.
    [Fact]
    public async Task The_time_of_a_refusal_does_not_reveal_whether_a_user_exists()
    {
        await using var port = await ClientPort.OpenAsync();
        await port.Member.Propose(LoopMember.User("root"));
        await port.SendAsync("PUT", "/v2/auth/enable");

        foreach (string user in (string[])["nobody:x", "noone:x"])
        {
            long started = System.Diagnostics.Stopwatch.GetTimestamp();
            Assert.Equal(401, (await port.SendAsync("GET", "/v2/auth/users", user: user)).Status);
            Assert.True(System.Diagnostics.Stopwatch.GetElapsedTime(started) > TimeSpan.FromMilliseconds(5), user);
        }
    }

    [Theory]
    [InlineData(72, 201)]
    [InlineData(73, 400)]
    public async Task All_bytes_of_a_password_are_compared(int length, int status)
    {
        await using var port = await ClientPort.OpenAsync();

        Assert.Equal(status, (await port.SendAsync("PUT", "/v2/auth/users/u", $$"""{"user":"u","password":"{{new string('p', length)}}"}""")).Status);
    }

    // Programs that watch over a cluster write small keys repeatedly. A flood of data must not stop them.
    [Fact]
    public async Task A_full_store_refuses_writes_that_enlarge_it_and_reports_an_alarm()
    {
        await using var port = await ClientPort.OpenAsync(new EtcdConfig { QuotaBytes = 100_000 });
        string large = "value=" + new string('v', 100_000);
        Assert.Equal(201, (await port.SendAsync("PUT", "/v2/keys/d", "dir=true&ttl=10")).Status);
        Assert.Equal(201, (await port.SendAsync("PUT", "/v2/keys/large", large)).Status);

        var refused = await port.SendAsync("PUT", "/v2/keys/more", large);
        var health = await port.SendAsync("GET", "/health");
        Assert.Equal(500, refused.Status);
        Assert.Contains("--quota-backend-bytes", refused.Body, StringComparison.Ordinal);
        Assert.Equal((200, true), (health.Status, health.Body.Contains("\"alarm\": \"the store is full", StringComparison.Ordinal)));
        Assert.Equal(200, (await port.SendAsync("PUT", "/v2/keys/large", large)).Status);
        Assert.Equal(201, (await port.SendAsync("PUT", "/v2/keys/lease", "value=1&ttl=10")).Status);
        int small = 0;
        for (; small < 1000 && (await port.SendAsync("PUT", $"/v2/keys/{small}", "value=1")).Status == 201; small++)
        {
        }

        Assert.InRange(small, 10, 100);
        Assert.Equal(200, (await port.SendAsync("PUT", "/v2/keys/lease", "value=1&ttl=10")).Status);
        Assert.Equal(200, (await port.SendAsync("PUT", "/v2/keys/d", "dir=true&ttl=10&prevExist=true&refresh=true")).Status);
        Assert.Equal(507, (await port.SendAsync("GET", "/discovery/new")).Status);
        var role = await port.SendAsync("PUT", "/v2/auth/roles/r", """{"role":"r"}""");
        Assert.Equal((500, true), (role.Status, role.Body.Contains("--quota-backend-bytes", StringComparison.Ordinal)));

        Assert.Equal(200, (await port.SendAsync("DELETE", "/v2/keys/large")).Status);
        Assert.Equal(201, (await port.SendAsync("PUT", "/v2/keys/more", "value=1")).Status);
        Assert.Equal("""{"health": "true"}""", (await port.SendAsync("GET", "/health")).Body);
    }

    // CVE-2018-1098: a form on any web page could write to the store of the page's visitor.
    [Theory]
    [InlineData("PUT", "/v2/keys/k", "http://evil.example", "", 403)]
    [InlineData("POST", "/v2/keys/k", "null", "", 403)]
    [InlineData("DELETE", "/v2/keys/k", "", "cross-site", 403)]
    [InlineData("GET", "/discovery/new", "", "cross-site", 403)] // an image on a page could send such a request
    [InlineData("GET", "/v2/machines", "http://evil.example", "cross-site", 200)] // the browser keeps the answer from the page
    [InlineData("PUT", "/v2/keys/k", "http://good.example", "cross-site", 201)]
    [InlineData("PUT", "/v2/keys/k", "http://m1:2379", "same-origin", 201)]
    [InlineData("PUT", "/v2/keys/k", "", "", 201)]
    public async Task A_web_page_may_write_only_if_its_origin_is_allowed(string method, string target, string origin, string site, int status)
    {
        await using var port = await ClientPort.OpenAsync(new EtcdConfig { Cors = ["http://good.example"] });

        var answer = await port.SendAsync(method, target, method == "GET" ? "" : "value=1", further: new HeaderDictionary { ["Origin"] = origin, ["Sec-Fetch-Site"] = site });

        Assert.Equal(status, answer.Status);
    }

    [Fact]
    public async Task A_discovery_token_accepts_members_and_keeps_its_size()
    {
        await using var port = await ClientPort.OpenAsync();
        string url = (await port.SendAsync("GET", "/discovery/new?size=5")).Body;
        Assert.StartsWith("http://m1:2379/discovery/", url, StringComparison.Ordinal);
        string token = new Uri(url).AbsolutePath;

        Assert.Contains("\"value\":\"5\"", (await port.SendAsync("GET", token + "/_config/size")).Body, StringComparison.Ordinal);
        Assert.Equal(404, (await port.SendAsync("PUT", token + "/_config/size", "value=1")).Status);
        // A TTL would remove the token.
        Assert.Equal(404, (await port.SendAsync("PUT", token + "?dir=true&prevExist=true&ttl=1")).Status);
        Assert.Equal(404, (await port.SendAsync("PUT", token + "/_config", "value=1")).Status);
        Assert.Equal(404, (await port.SendAsync("DELETE", token + "/_config?recursive=true")).Status);
        Assert.Equal(201, (await port.SendAsync("PUT", token + "/m1", "value=m1%3Dhttp://m1:2380")).Status);
        Assert.Contains("/m1", (await port.SendAsync("GET", token)).Body, StringComparison.Ordinal);
        Assert.Equal(200, (await port.SendAsync("DELETE", token + "/m1")).Status);
        Assert.Equal(400, (await port.SendAsync("GET", "/discovery/new?size=0")).Status);
    }
}
