using Coreutil.Core.Metrics;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Threads;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using static Coreutil.Tests.Etcd.Server.Consensus.LoopMember;

namespace Coreutil.Tests.Etcd.Server.Consensus;

/// <summary>How a member serves its clients, its peers and its disk while leaders change.</summary>
public sealed class ConsensusLoopTests
{
    // After a kill -9 a violation of this rule would not show, because the page cache survives. LoopMember therefore simulates a power failure in every test.
    [Fact]
    public async Task Acknowledged_writes_and_votes_are_on_the_disk()
    {
        await using var member = await StartAsync(members: 3);

        var vote = await member.ReceiveAsync(new Message.RequestVote(Second, Self, 1, default, IsPreVote: false, IsTransfer: false));
        var answer = await member.ReceiveAsync(Append(Second, 1, previous: default, commit: 0, Set("/k")));

        Assert.True(Assert.IsType<Message.AnswerVote>(Assert.Single(vote)).IsGranted);
        Assert.Equal(1ul, Assert.IsType<Message.AnswerAppend>(Assert.Single(answer)).Index);
        Assert.Empty(member.Peers.BrokenPromises);
    }

    [Fact]
    public async Task Committed_writes_are_readable_at_once_after_a_power_failure()
    {
        var member = await StartAsync(members: 1);
        await member.Propose(Set("/a"));
        await member.Propose(Set("/b"));

        await using var restarted = await member.RestartAsync();

        Assert.Equal(["a", "b"], restarted.Store.View.Keys.Children!.Names);
        Assert.True(restarted.Loop.Status.IsLeader);
    }

    [Fact]
    public async Task A_request_without_a_leader_is_sent_to_the_next_one()
    {
        await using var member = await StartAsync(members: 3);
        for (ulong term = 1; term <= 2; term++)
        {
            _ = member.Propose(Set("/k"));
            Assert.DoesNotContain(await member.TickAsync(20), message => message is Message.Propose);

            var sent = await member.ReceiveAsync(Heartbeat(Second, term));

            Assert.Equal(Second, Assert.Single(sent.OfType<Message.Propose>()).To);
            await member.TickAsync(20);
        }
    }

    [Fact]
    public async Task A_request_that_has_timed_out_is_sent_to_no_leader()
    {
        await using var member = await StartAsync(members: 3);
        _ = member.Propose(Set("/k"));
        await member.TickAsync(Ticks(Times.Request) + 1);

        var sent = await member.ReceiveAsync(Heartbeat(Second, 1));

        Assert.DoesNotContain(sent, message => message is Message.Propose);
        Assert.Equal(0, member.Loop.PendingCount);
    }

    // The client may have sent the same request to another member in the meantime.
    [Fact]
    public async Task A_request_whose_client_has_disconnected_is_sent_to_no_leader()
    {
        await using var member = await StartAsync(members: 3);
        using var gone = new CancellationTokenSource();
        var request = member.Replicated.ProposeAsync(Set("/k"), gone.Token);
        await member.SettleAsync();
        await gone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(request.Soon);

        var sent = await member.ReceiveAsync(Heartbeat(Second, 1));

        Assert.DoesNotContain(sent, message => message is Message.Propose);
    }

    [Fact]
    public async Task A_request_whose_entry_never_arrives_is_removed()
    {
        await using var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Heartbeat(Second, 1));
        _ = member.Propose(Set("/k"));
        await member.SettleAsync();
        Assert.Equal(1, member.Loop.PendingCount);

        await member.TickAsync(Ticks(Times.Request));
        Assert.Equal(1, member.Loop.PendingCount);
        await member.TickAsync(Ticks(TimeSpan.FromSeconds(2)));

        Assert.Equal(0, member.Loop.PendingCount);
    }

    // "etcdctl3 endpoint status" shows both indexes. The continuation runs inside the loop, at the moment of the answer.
    [Fact]
    public async Task A_write_is_reported_as_committed_before_its_client_gets_the_answer()
    {
        await using var member = await StartLeaderAsync();
        ulong written = member.Loop.AppliedIndex + 1;
        var answer = new TaskCompletionSource<ProposalResult>();
        var indexes = answer.Task.ContinueWith(
            _ => (member.Loop.CommittedIndex, member.Loop.AppliedIndex), TaskContinuationOptions.ExecuteSynchronously);
        var proposal = new Proposal(EntryKind.Command, Encode(new RequestOrigin(Self.Value, 1), Set("/k")));

        member.Loop.TryPost(new Input.Propose(1, proposal, answer, member.Time.GetTimestamp() + Times.Request.Ticks));

        Assert.Equal((written, written), await indexes.Soon());
    }

    // The three messages of upstream etcd.
    [Theory]
    [InlineData(null, false, "etcdserver: request timed out")]
    [InlineData(0, true, "etcdserver: request timed out")]
    [InlineData(0, false, "etcdserver: request timed out, possibly due to connection lost")]
    [InlineData(10, true, "etcdserver: request timed out, possibly due to previous leader failure")]
    [InlineData(30, true, "etcdserver: request timed out")] // long after the request
    public async Task A_request_that_times_out_names_the_cause(int? ticksUntilLeader, bool isConnected, string text)
    {
        await using var member = await StartAsync(members: 3);
        Task<StoreResult>? waiting = null;
        for (int tick = 0; tick <= Ticks(Times.Request); tick++)
        {
            Assert.NotEqual(true, waiting?.IsCompleted);
            if (tick >= ticksUntilLeader)
            {
                await member.ReceiveAsync(Heartbeat(Second, 1));
                member.Peers.Present = isConnected ? [Second] : [];
            }

            await member.TickAsync(1);
            waiting ??= member.Replicated.ProposeAsync(Set("/k"), CancellationToken.None);
        }

        Assert.Equal(text, (await waiting!).Outcome.Refusal!.Cause);
    }

    [Fact]
    public async Task Waiting_requests_are_refused_when_the_member_stops()
    {
        var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Heartbeat(Second, 1));
        var confirmed = await BeginConfirmedReadAsync(member, index: 9);
        Task forwarded = member.Propose(Set("/forwarded"));
        Task asked = member.Read();
        await member.TickAsync(20);
        Task held = member.Propose(Set("/held"));
        Task read = member.Read();
        await member.SettleAsync();

        await member.DisposeAsync();

        foreach (var waiting in (Task[])[held, read, forwarded, asked, confirmed, member.Replicated.ProposeAsync(Set("/late"), CancellationToken.None), member.Replicated.ReadIndexAsync(CancellationToken.None)])
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(waiting.Soon);
        }
    }

    // Such watches would receive no events. Their clients can connect to a member that has a leader.
    [Fact]
    public async Task Watches_end_after_each_long_loss_of_the_leader_and_only_then()
    {
        await using var member = await StartAsync(members: 3);
        for (int loss = 1; loss <= 2; loss++)
        {
            await member.ReceiveAsync(Heartbeat(Second, 1));
            var watcher = member.Watch("/");
            for (int tick = 0; tick < 100; tick += 5)
            {
                await member.TickAsync(5);
                await member.ReceiveAsync(Heartbeat(Second, 1));
            }

            await member.TickAsync(30);
            Assert.False(watcher.Events.Completion.IsCompleted, $"loss {loss}: ended too early");
            await member.TickAsync(21);
            Assert.True(watcher.Events.Completion.IsCompleted, $"loss {loss}: not ended");
            var late = member.Watch("/");
            await member.TickAsync(15);
            Assert.False(late.Events.Completion.IsCompleted, $"loss {loss}: a later watch ended too early");
            await member.TickAsync(16);
            Assert.True(late.Events.Completion.IsCompleted, $"loss {loss}: a later watch has not ended");
        }
    }

    // Thesis §6.4.
    [Fact]
    public async Task A_read_waits_until_everything_committed_before_it_is_applied()
    {
        await using var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Append(Second, 1, previous: default, commit: 1, Set("/a")));

        var read = await BeginConfirmedReadAsync(member, index: 2);
        Assert.False(read.IsCompleted);
        await member.ReceiveAsync(Append(Second, 1, previous: new(1, 1), commit: 1, Set("/b")));
        Assert.False(read.IsCompleted);
        await member.ReceiveAsync(Append(Second, 1, previous: new(1, 2), commit: 2));

        Assert.True(read.IsCompleted);
    }

    [Fact]
    public async Task A_read_whose_answer_was_lost_is_repeated_until_its_client_gives_up()
    {
        await using var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Heartbeat(Second, 1));
        var read = member.Read();
        var asked = new List<ulong>();
        for (int tick = 0; tick < Ticks(Times.Request) + 20; tick++)
        {
            asked.AddRange((await member.TickAsync(1)).OfType<Message.RequestReadIndex>().SelectMany(request => request.Requests));
            await member.ReceiveAsync(Heartbeat(Second, 1));
        }

        Assert.InRange(asked.Count, 3, 8);
        Assert.Equal(asked.Count, asked.Distinct().Count());
        Assert.DoesNotContain(await member.TickAsync(5), message => message is Message.RequestReadIndex);
        // The index of an old request may be too low for this read.
        await member.ReceiveAsync(new Message.AnswerReadIndex(Second, Self, Index: 0, [asked[0]]));
        Assert.False(read.IsCompleted);
    }

    [Fact]
    public async Task The_leader_expires_each_key_in_time_and_writes_nothing_else()
    {
        await using var member = await StartLeaderAsync();
        foreach (int seconds in (int[])[3, 6])
        {
            var now = member.Time.GetUtcNow();
            await member.Propose(new StoreCommand(StoreAction.Set, $"/{seconds}", now) { Value = "v", Deadline = now.AddSeconds(seconds) });
        }

        ulong written = member.Loop.AppliedIndex;
        await member.TickAsync(29);
        Assert.Equal((2, written), (member.Store.View.Keys.Children!.Count, member.Loop.AppliedIndex));
        await member.TickAsync(6);
        Assert.Equal((1, written + 1), (member.Store.View.Keys.Children!.Count, member.Loop.AppliedIndex));
        await member.TickAsync(31);

        Assert.Equal((0, written + 2), (member.Store.View.Keys.Children!.Count, member.Loop.AppliedIndex));
    }

    [Fact]
    public async Task A_follower_expires_no_keys()
    {
        await using var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Append(Second, 1, previous: default, commit: 1, Set("/k") with { Deadline = DateTimeOffset.UnixEpoch.AddSeconds(1) }));

        var sent = await member.TickAsync(9);

        Assert.Empty(sent);
        Assert.NotNull(member.Store.View.Keys.Find(["k"]));
    }

    // Only the leader's clock determines when keys expire, independent of the member that received the request.
    [Fact]
    public async Task The_TTL_of_a_forwarded_key_uses_the_leaders_clock()
    {
        await using var member = await StartLeaderAsync();
        var command = Set("/k") with { Deadline = DateTimeOffset.UnixEpoch.AddSeconds(10) };

        await member.ReceiveAsync(Forwarded(command));

        Assert.Equal(member.Time.GetUtcNow().AddSeconds(10), member.Store.View.Keys.Find(["k"])!.Deadline);
    }

    [Fact]
    public async Task A_leader_with_a_full_disk_refuses_writes_and_transfers_the_leadership()
    {
        await using var member = await StartLeaderAsync();
        string large = new('x', 10_000);
        for (int round = 0; round < 2; round++)
        {
            member.Disk.FreeBytes = 0;
            int before = member.Peers.SentCount;
            var refused = await member.Propose(Set("/refused", large));
            await member.SettleAsync();

            Assert.Contains("no space left on the disk", refused.Outcome.Refusal!.Cause, StringComparison.Ordinal);
            Assert.True(refused.Outcome.Refusal.IsNotApplied);
            Assert.Equal(Second, Assert.Single(member.Peers.SentSince(before).OfType<Message.TimeoutNow>()).To);
            var metrics = new PrometheusText();
            member.Metrics.WriteTo(metrics);
            Assert.Contains($"etcd_server_proposal_failed_total {round + 1}\n", metrics.ToString(), StringComparison.Ordinal);

            // The other member did not take over, and the disk has space again.
            member.Disk.FreeBytes = long.MaxValue;
            var waiting = member.Propose(Set($"/{round}", large));
            await member.TickAsync(11);
            Assert.Null((await waiting).Outcome.Refusal);
        }
    }

    [Fact]
    public async Task Keys_that_expire_on_a_full_disk_delay_no_request()
    {
        await using var member = await StartAsync(members: 1);
        for (int round = 0; round < 2; round++)
        {
            var now = member.Time.GetUtcNow();
            await member.Propose(Set("/k") with { Now = now, Deadline = now.AddSeconds(1) });
            member.Disk.FreeBytes = 0;
            for (var refused = default(StoreResult); refused?.Outcome.Refusal is null;)
            {
                refused = await member.Propose(Set("/filling")).Soon();
            }

            await member.TickAsync(20);
            await member.Read().Soon();
            Assert.NotNull((await member.Propose(Set("/refused")).Soon()).Outcome.Refusal);

            member.Disk.FreeBytes = long.MaxValue;
            await member.TickAsync(20);
            Assert.Null(member.Store.View.Keys.Find(["k"]));
        }
    }

    [Fact]
    public async Task A_leader_with_a_full_disk_also_refuses_forwarded_requests()
    {
        await using var member = await StartLeaderAsync();
        var forwarded = Forwarded(Set("/k", new string('x', 10_000)));
        // No other member is available to take over.
        (member.Disk.FreeBytes, member.Peers.Present) = (0, []);

        await member.ReceiveAsync(forwarded);
        Assert.Null(member.Store.View.Keys.Find(["k"]));
        (member.Disk.FreeBytes, member.Peers.Present) = (long.MaxValue, [Second]);
        await member.TickAsync(1);
        await member.ReceiveAsync(forwarded);

        Assert.NotNull(member.Store.View.Keys.Find(["k"]));
    }

    // Each of these requests would fit alone. A leader that accepted too many would have to wait for space, and could not lead meanwhile.
    [Theory]
    [InlineData(false)]
    [InlineData(true)] // another member received the first request
    public async Task Requests_written_together_need_space_for_all_of_them(bool isForwarded)
    {
        await using var member = await StartLeaderAsync();
        string large = new('x', 100_000);
        Task<StoreResult>? second = null;
        member.Disk.OnSync = () =>
        {
            // Both requests arrive during this sync, so the next batch contains both.
            (member.Disk.OnSync, member.Disk.FreeBytes) = (null, 250_000);
            if (isForwarded)
            {
                member.Loop.TryPost(new Input.Received(Forwarded(Set("/first", large))));
            }
            else
            {
                _ = member.Propose(Set("/first", large));
            }

            second = member.Propose(Set("/second", large));
        };

        await member.Propose(Set("/k"));

        Assert.Contains("no space left on the disk", (await second!.Soon()).Outcome.Refusal!.Cause, StringComparison.Ordinal);
        await member.SettleAsync();
        Assert.Equal(["first", "k"], member.Store.View.Keys.Children!.Names);
    }

    [Fact]
    public async Task A_leader_transfers_to_the_connected_member_with_the_longest_log()
    {
        await using var member = await StartLeaderAsync();
        await member.Propose(Set("/k"));
        var (early, late) = (new TaskCompletionSource<bool>(), new TaskCompletionSource<bool>());
        member.Peers.Present = [];
        member.Loop.TryPost(new Input.HandOver(early));
        await member.SettleAsync();
        Assert.False(await early.Task);

        member.Peers.Present = [Third, Second];
        int before = member.Peers.SentCount;
        member.Loop.TryPost(new Input.HandOver(late));
        await member.SettleAsync();

        Assert.True(await late.Task);
        Assert.Equal(Second, Assert.Single(member.Peers.SentSince(before).OfType<Message.TimeoutNow>()).To);
    }

    [Fact]
    public async Task A_leader_transfers_only_to_the_named_member()
    {
        await using var member = await StartLeaderAsync();
        var (absent, unknown) = (new TaskCompletionSource<bool>(), new TaskCompletionSource<bool>());
        member.Peers.Present = [Second];

        member.Loop.TryPost(new Input.HandOver(absent, Third));
        member.Loop.TryPost(new Input.HandOver(unknown, new NodeId(9)));
        await member.SettleAsync();

        Assert.False(await absent.Task || await unknown.Task);
        Assert.Equal(RaftRole.Leader, member.Loop.Status.Role);
    }

    [Fact]
    public async Task A_leader_transfers_even_if_the_date_was_set_forward_before_its_peers_connected()
    {
        await using var member = await StartLeaderAsync();
        member.Time.DateError = TimeSpan.FromHours(1);
        member.Peers.ConnectedSince = member.Time.GetUtcNow();
        var begun = new TaskCompletionSource<bool>();

        member.Loop.TryPost(new Input.HandOver(begun));
        await member.SettleAsync();

        Assert.True(await begun.Task);
    }

    [Fact]
    public async Task Changes_of_the_members_are_made_one_after_the_other_and_the_transport_follows()
    {
        await using var member = await StartLeaderAsync();

        var removed = member.Replicated.ProposeAsync(MembershipChangeKind.Remove, new Member(3, "", [], []), CancellationToken.None);
        var added = member.Replicated.ProposeAsync(MembershipChangeKind.AddVoter, new Member(4, "", ["http://m4:2380"], []), CancellationToken.None);
        var refused = member.Replicated.ProposeAsync(MembershipChangeKind.AddVoter, new Member(3, "", ["http://m3:2380"], []), CancellationToken.None);
        await member.TickAsync(3);

        Assert.Null((await removed).MembershipRefusal);
        Assert.Null((await added).MembershipRefusal);
        Assert.Equal(MembershipRefusal.IdRemoved, (await refused).MembershipRefusal);
        Assert.Equal([1ul, 2, 4], member.Peers.Followed.Select(known => known.Id));
        Assert.False(member.Loop.Removed.IsCompleted);
    }

    [Fact]
    public async Task A_new_member_gets_its_vote_only_after_it_has_caught_up()
    {
        await using var member = await StartLeaderAsync();
        var added = new NodeId(4);
        await member.Replicated.ProposeAsync(MembershipChangeKind.AddLearner, new Member(4, "", ["http://m4:2380"], []), CancellationToken.None).Soon();

        await member.TickAsync(50);
        Assert.True(Added().IsLearner);
        // Two of three voters answer. With a fourth voter the cluster would have lost its quorum.
        Assert.Null((await member.Propose(Set("/k")).Soon()).Outcome.Refusal);

        member.Peers.Present = [Second, added];
        await member.TickAsync(50);
        Assert.False(Added().IsLearner);
        Assert.Equal(["http://m4:2380"], Added().PeerUrls);

        Member Added() => ClusterRecords.Members(member.Store.View).Single(known => known.Id == added.Value);
    }

    [Fact]
    public async Task A_learner_stays_one_after_a_restart()
    {
        var before = await StartAsync(members: 3, snapshotCount: 1);
        await before.ReceiveAsync(
            new Message.Append(Second, Self, 1, default, [new Entry(1, 1, EntryKind.MembershipChange, new MembershipRecord(default, MembershipChangeKind.AddLearner, 4, ["http://m4:2380"]).ToChange().Encode())], 1));
        await before.FinishSnapshotAsync();

        await using var member = await before.RestartAsync();

        Assert.Equal(MemberSet.Of([Self, Second, Third], [new NodeId(4)]), ClusterRecords.MemberSetOf(member.Store.View));
    }

    [Fact]
    public async Task A_member_detects_its_own_removal()
    {
        await using var member = await StartLeaderAsync();

        await member.Replicated.ProposeAsync(MembershipChangeKind.Remove, new Member(1, "", [], []), CancellationToken.None);
        await member.SettleAsync();

        Assert.True(member.Loop.Removed.IsCompletedSuccessfully);
        Assert.False(member.Loop.Status.IsLeader);
    }

    [Fact]
    public async Task A_snapshot_from_the_leader_replaces_the_log_and_the_store()
    {
        var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Append(Second, 1, previous: default, commit: 1, Set("/old")));
        var watcher = member.Watch("/");
        var sent = new KeyStore(member.Store.View);
        sent.Apply(new StoreCommand(StoreAction.Delete, "/old", DateTimeOffset.UnixEpoch));
        sent.Apply(Set("/new"));
        var position = new LogPosition(2, 10);

        await member.ReceiveSnapshotAsync(position, sent.View);

        Assert.Equal(10ul, member.Loop.AppliedIndex);
        Assert.Equal([1ul, 2, 3], member.Peers.Followed.Select(known => known.Id));
        Assert.True(watcher.Events.Completion.IsCompleted);
        await member.ReceiveAsync(Append(Second, 2, position, commit: 11, Set("/next")));
        Assert.Equal(["new", "next"], member.Store.View.Keys.Children!.Names);
        await using var restarted = await member.RestartAsync();
        await restarted.ReceiveAsync(Append(Second, 2, new(2, 11), commit: 11));
        Assert.Equal(["new", "next"], restarted.Store.View.Keys.Children!.Names);
    }

    // A member that was killed between the two steps has the file and not the record, and the leader sends the snapshot again.
    [Fact]
    public async Task A_snapshot_takes_the_place_of_a_file_of_its_name()
    {
        await using var member = await StartAsync(members: 3);
        var position = new LogPosition(2, 10);
        string installed = Path.Combine(member.SnapshotDirectory, SnapshotFile.NameOf(position));
        bool isThere = false;
        member.Disk.OnSync = () =>
        {
            if (!isThere)
            {
                isThere = true;
                File.WriteAllText(installed, "left over");
            }
        };

        await member.ReceiveSnapshotAsync(position, member.Store.View).Soon();

        Assert.True(isThere);
        Assert.Equal(position, SnapshotFile.Read(installed, SnapshotCodec.Read)?.Position);
    }

    [Theory]
    [InlineData(true, 10ul)]
    [InlineData(false, 1ul)]
    public async Task A_member_starts_after_a_power_failure_just_before_or_after_a_snapshot_gets_its_name(bool hasName, ulong applied)
    {
        var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Append(Second, 1, previous: default, commit: 1, Set("/old")));
        var position = new LogPosition(2, 10);
        string installed = Path.Combine(member.SnapshotDirectory, SnapshotFile.NameOf(position));
        member.Disk.OnSync = () => member.Disk.SyncsUntilPowerLoss = File.Exists(installed) ? Math.Min(0, member.Disk.SyncsUntilPowerLoss) : int.MaxValue;
        await member.ReceiveSnapshotAsync(position, member.Store.View);
        // No peer received the messages that followed.
        member.Peers.BrokenPromises.Clear();
        if (!hasName)
        {
            File.Delete(installed);
        }

        await using var restarted = await member.RestartAsync();
        Assert.Equal((2ul, applied), (restarted.Loop.Term, restarted.Loop.AppliedIndex));
    }

    [Fact]
    public async Task The_check_for_free_space_uses_the_size_of_the_current_batch()
    {
        await using var member = await StartAsync(members: 1);
        member.Disk.FreeBytes = 1_500_000;
        string value = new('x', 1000);

        for (int write = 0; write < 200; write++)
        {
            Assert.Null((await member.Propose(Set("/k", value))).Outcome.Refusal);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)] // the previous snapshot replaces the damaged one
    public async Task Snapshots_shorten_the_log_without_a_loss(bool isNewestDamaged)
    {
        var member = await StartAsync(members: 1, snapshotCount: 20);
        for (int key = 0; key < 100; key++)
        {
            await member.Propose(Set($"/{key}"));
            if (key % 20 == 19)
            {
                await member.FinishSnapshotAsync();
            }
        }

        Assert.InRange(member.Disk.List().Count, 1, 10);
        Assert.Equal(2, Directory.GetFiles(member.SnapshotDirectory, "*.snap*").Length);
        if (isNewestDamaged)
        {
            File.WriteAllBytes(SnapshotFile.Files(member.SnapshotDirectory).First(), [1, 2, 3]);
        }

        await using var restarted = await member.RestartAsync();
        Assert.Equal(100, restarted.Store.View.Keys.Children!.Count);
    }

    // A member with few writes may write only one snapshot between two restarts.
    [Fact]
    public async Task The_log_gets_shorter_over_many_short_runs()
    {
        var member = await StartAsync(members: 1, snapshotCount: 20);
        for (int life = 0; life < 20; life++)
        {
            for (int key = 0; key < 25; key++)
            {
                await member.Propose(Set($"/{key}"));
            }

            await member.FinishSnapshotAsync();
            member = await member.RestartAsync();
        }

        Assert.InRange(member.Disk.List().Count, 1, 10);
        await member.DisposeAsync();
    }

    [Fact]
    public async Task The_start_of_a_leadership_does_not_change_with_the_term()
    {
        await using var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Heartbeat(Second, 1));
        var since = member.Time.GetUtcNow();
        await member.TickAsync(3);

        await member.ReceiveAsync(Heartbeat(Second, 2));
        Assert.Equal((2ul, since), (member.Loop.Status.Term, member.Loop.Status.LeaderSince));
        await member.ReceiveAsync(Heartbeat(Third, 3));
        Assert.Equal(since + (3 * Times.Tick), member.Loop.Status.LeaderSince);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)] // the member stops instead
    public async Task A_follower_with_a_full_disk_acknowledges_nothing_until_it_has_space(bool isRoomMade)
    {
        await using var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Heartbeat(Second, 1));
        int before = member.Peers.SentCount;
        member.Disk.FreeBytes = 0;
        member.Loop.TryPost(new Input.Received(Append(Second, 1, previous: default, commit: 1, Set("/k", new string('x', 100_000)))));
        await Eventually.IsTrueAsync(() => member.Disk.Refusals > 1, "the member did not try to write");
        Assert.Equal(before, member.Peers.SentCount);

        if (isRoomMade)
        {
            member.Disk.FreeBytes = long.MaxValue;
            await member.SettleAsync();
            Assert.Equal(1ul, Assert.IsType<Message.AnswerAppend>(Assert.Single(member.Peers.SentSince(before))).Index);
            Assert.NotNull(member.Store.View.Keys.Find(["k"]));
        }
    }

    [Fact]
    public async Task A_write_is_answered_while_the_disk_writes_the_next_one()
    {
        await using var member = await StartAsync(members: 1);
        Task<StoreResult>? first = null;
        Task<StoreResult>? second = null;
        bool isAnswered = false;
        member.Disk.OnSync = () =>
        {
            member.Disk.OnSync = () =>
            {
                member.Disk.OnSync = null;
                isAnswered = SpinWait.SpinUntil(() => Volatile.Read(ref first) is { IsCompleted: true }, TimeSpan.FromSeconds(10));
            };
            second = member.Propose(Set("/second"));
        };

        Volatile.Write(ref first, member.Propose(Set("/first")));
        await first.Soon();
        await second!.Soon();

        Assert.True(isAnswered);
    }

    [Fact]
    public void A_disk_failure_during_other_work_ends_the_member()
    {
        var disk = new SideThread();
        bool isDone = false;

        Assert.Throws<IOException>(() => disk.Do(() => throw new IOException("gone"), () => isDone = true));

        disk.End();
        Assert.True(isDone);
    }

    // With slow disks on the followers the leader keeps its quorum. With a slow disk on the leader no election begins.
    [Fact]
    public async Task While_the_disk_hangs_the_member_sends_heartbeats_for_a_limited_time()
    {
        await using var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Heartbeat(Second, 1));
        var isWorking = new SemaphoreSlim(0);
        var hangs = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        member.Disk.OnSync = () =>
        {
            hangs.TrySetResult();
            // The wait is limited, so that the test ends if it fails.
            isWorking.Wait(TimeSpan.FromSeconds(30));
        };
        member.Loop.TryPost(new Input.Received(Append(Second, 1, previous: default, commit: 0, Set("/k"))));
        await hangs.Task;

        Assert.Equal(0, AnswersAtOnce(Heartbeat(Second, 1))); // the disk may be ready in a moment
        member.Time.Advance(2 * Times.Tick);
        Assert.Equal(1, AnswersAtOnce(Heartbeat(Second, 1)));
        Assert.Equal(0, AnswersAtOnce(Heartbeat(Third, 1)));
        Assert.Equal(0, AnswersAtOnce(Heartbeat(Second, 2)));
        Assert.Equal(1, member.Peers.RepeatedHeartbeats);
        member.Time.Advance(Times.LongestDiskWait);
        int repeated = member.Peers.RepeatedHeartbeats;
        Assert.Equal(0, AnswersAtOnce(Heartbeat(Second, 1)));
        member.Time.Advance(Times.Election);
        Assert.Equal(repeated, member.Peers.RepeatedHeartbeats);

        member.Disk.OnSync = null;
        isWorking.Release();
        await member.TickAsync(5);
        Assert.Equal(repeated, member.Peers.RepeatedHeartbeats);

        int AnswersAtOnce(Message heartbeat)
        {
            int before = member.Peers.SentCount;
            member.Loop.TryPost(new Input.Received(heartbeat));
            return member.Peers.SentCount - before;
        }
    }

    /// <summary>Begins a read that the leader has confirmed. It is answered when the given index is applied.</summary>
    private static async Task<Task> BeginConfirmedReadAsync(LoopMember member, ulong index)
    {
        int before = member.Peers.SentCount;
        var read = member.Read();
        await member.SettleAsync();
        var asked = Assert.Single(member.Peers.SentSince(before).OfType<Message.RequestReadIndex>());
        await member.ReceiveAsync(new Message.AnswerReadIndex(Second, Self, index, asked.Requests));
        return read;
    }

    /// <summary>A request that the second member forwards to the leader of term 1.</summary>
    private static Message.Propose Forwarded(StoreCommand command) =>
        new(Second, Self, 1, [new Proposal(EntryKind.Command, Encode(default, command))]);

    private static int Ticks(TimeSpan span) => (int)(span / Times.Tick);
}
