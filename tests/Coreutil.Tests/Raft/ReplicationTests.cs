using Coreutil.Raft;
using static Coreutil.Tests.Raft.NodeHarness;

namespace Coreutil.Tests.Raft;

/// <summary>Raft §5.3, §5.4.2, §7 and §8. Thesis §10.2.1 describes the windows.</summary>
public sealed class ReplicationTests
{
    // §8: «Raft handles this by having each leader commit a blank no-op entry into the log at the start of its term».
    [Fact]
    public void A_leader_begins_with_an_empty_entry()
    {
        var leader = Leader(members: 3, Log(1, 1));
        var append = leader.Turn().OfType<Message.Append>().First();

        Assert.Equal(new LogPosition(1, 2), append.Previous);
        Assert.Equal((3ul, 2ul, EntryKind.LeaderStart), (append.Entries[0].Index, append.Entries[0].Term, append.Entries[0].Kind));
    }

    // §5.3: «a log entry is committed once the leader that created the entry has replicated it on a majority of the servers».
    [Theory]
    [InlineData(3, 1, true)]
    [InlineData(5, 1, false)]
    [InlineData(5, 2, true)]
    public void An_entry_is_committed_once_a_majority_has_it(int members, int acknowledgements, bool isCommitted)
    {
        var leader = Leader(members);
        leader.Turn();
        for (int follower = 2; follower < 2 + acknowledgements; follower++)
        {
            leader.Acknowledge((ulong)follower, 1);
        }

        Assert.Equal(isCommitted ? 1ul : 0, leader.CommitIndex);
    }

    // The leader's own disk counts like that of any other member.
    [Fact]
    public void A_leader_counts_itself_only_after_its_sync()
    {
        var leader = Leader(members: 3);
        leader.Turn();
        leader.Acknowledge(2, 1);
        leader.Turn();
        leader.Propose("x"u8.ToArray());
        var underWay = leader.TakeReady();

        leader.Acknowledge(2, 2);
        Assert.Equal(1ul, leader.CommitIndex);
        leader.Advance(underWay);
        Assert.Equal(2ul, leader.CommitIndex);
    }

    // §5.4.2, figure 8: «Raft never commits log entries from previous terms by counting replicas».
    [Fact]
    public void An_entry_of_an_earlier_term_is_committed_only_with_one_of_the_current_term()
    {
        var leader = Leader(members: 3, Log(1, 2));
        leader.Turn();

        leader.Acknowledge(2, 2);
        Assert.Equal(0ul, leader.CommitIndex);
        leader.Acknowledge(2, 3);
        Assert.Equal(3ul, leader.CommitIndex);
    }

    // §5.3: «if the follower does not find an entry in its log with the same index and term, then it refuses the new entries».
    [Theory]
    [InlineData(0, 0, false)]
    [InlineData(1, 1, false)]
    [InlineData(2, 2, false)]
    [InlineData(1, 2, true)] // the entry has another term
    [InlineData(3, 3, true)] // the entry is missing
    public void A_follower_refuses_entries_that_do_not_follow_its_log(ulong term, ulong index, bool isRefused)
    {
        var node = Node(1, members: 3, state: new HardState(2, null, 0), log: Log(1, 2));
        node.Step(new Message.Append(Id(2), Id(1), 3, new LogPosition(term, index), [], 0));

        Assert.Equal(isRefused, Assert.IsType<Message.AnswerAppend>(Assert.Single(node.Turn())).IsRejected);
    }

    // §5.3: «if an existing entry conflicts with a new one, delete the existing entry and all that follow it».
    [Theory]
    [InlineData(new ulong[] { 1, 2 }, 2, new ulong[] { 3 }, new ulong[] { 1, 2, 3 })]
    [InlineData(new ulong[] { 1, 2 }, 1, new ulong[] { 3, 3 }, new ulong[] { 1, 3, 3 })]
    [InlineData(new ulong[] { 1, 2, 2 }, 1, new ulong[] { 3 }, new ulong[] { 1, 3 })]
    [InlineData(new ulong[] { 1, 2, 2 }, 1, new ulong[] { 2 }, new ulong[] { 1, 2, 2 })] // an old message without a conflict removes nothing
    [InlineData(new ulong[] { }, 0, new ulong[] { 3 }, new ulong[] { 3 })]
    public void A_conflicting_entry_is_deleted_with_all_later_ones(ulong[] before, int previous, ulong[] appended, ulong[] after)
    {
        var node = Node(1, members: 3, state: new HardState(2, null, 0), log: Log(before));
        Entry[] entries = [.. appended.Select((term, at) => Command((ulong)(previous + at + 1), term))];
        node.Step(new Message.Append(Id(2), Id(1), 3, new LogPosition(previous == 0 ? 0 : before[previous - 1], (ulong)previous), [.. entries], 0));

        var ready = node.TakeReady();

        Assert.Equal(after, node.Terms());
        Assert.All(ready.Entries, entry => Assert.Equal(3ul, entry.Term));
    }

    // Figure 2: «set commitIndex = min(leaderCommit, index of last new entry)».
    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 2)]
    public void A_follower_commits_only_entries_that_the_message_confirms(ulong leaderCommit, ulong committed)
    {
        var node = Node(1, members: 3, state: new HardState(1, null, 0), log: Log(1, 1, 1));
        node.Step(new Message.Append(Id(2), Id(1), 2, new LogPosition(1, 1), [Command(2, 1)], leaderCommit));

        Assert.Equal(committed, node.CommitIndex);
    }

    // Figure 7: whatever entries the followers have, the leader replaces them with its own log.
    [Theory]
    [InlineData(new ulong[] { 1, 1, 1, 4, 4, 5, 5, 6, 6 })]
    [InlineData(new ulong[] { 1, 1, 1, 4 })]
    [InlineData(new ulong[] { 1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6 })]
    [InlineData(new ulong[] { 1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7 })]
    [InlineData(new ulong[] { 1, 1, 1, 4, 4, 4, 4 })]
    [InlineData(new ulong[] { 1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3 })]
    public void A_leader_replaces_the_logs_of_its_followers_with_its_own(ulong[] follower)
    {
        var leader = Leader(members: 3, Log(1, 1, 1, 4, 4, 5, 5, 6, 6, 6), term: 7);
        var node = Node(2, members: 3, state: new HardState(7, null, 0), log: Log(follower));
        int answers = 0;
        Settle([leader, node], message => message is Message.AnswerAppend { IsRejected: true } && ++answers > 10);

        Assert.Equal([1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 8], leader.Terms());
        Assert.Equal(leader.Terms(), node.Terms());
        Assert.Equal(11ul, node.CommitIndex);

        // §5.3: «one AppendEntries will be required for each term with conflicting entries, rather than one for each entry».
        Assert.InRange(answers, 0, 3);
    }

    // Entries that were replaced during the sync are not on the disk.
    [Fact]
    public void A_sync_acknowledges_no_entries_that_were_replaced_in_the_meantime()
    {
        var node = Node(1, members: 3);
        node.Step(new Message.Append(Id(2), Id(1), 1, default, [Command(1, 1), Command(2, 1)], 0));
        var underWay = node.TakeReady();
        node.Step(new Message.Append(Id(3), Id(1), 2, default, [Command(1, 2)], 0));
        node.Advance(underWay);

        Assert.Equal([Command(1, 2).Position], node.TakeReady().Entries.Select(entry => entry.Position));
    }

    [Fact]
    public void Entries_that_replace_the_same_number_of_others_are_written()
    {
        var node = Node(1, members: 3);
        node.Step(new Message.Append(Id(2), Id(1), 1, default, [Command(1, 1), Command(2, 1)], 0));
        node.Turn();
        node.Step(new Message.Append(Id(3), Id(1), 2, default, [Command(1, 2), Command(2, 2)], 0));

        Assert.Equal([2ul, 2], node.TakeReady().Entries.Select(entry => entry.Term));
    }

    [Fact]
    public void A_snapshot_that_arrives_during_an_installation_is_installed_next()
    {
        var node = Node(1, members: 2);
        var members = MemberSet.Of([Id(1), Id(2)]);
        node.Step(new Message.InstallSnapshot(Id(2), Id(1), 1, new SnapshotMetadata(new LogPosition(1, 5), members)));
        var first = node.TakeReady();
        node.Step(new Message.InstallSnapshot(Id(2), Id(1), 1, new SnapshotMetadata(new LogPosition(1, 9), members)));

        node.Advance(first);

        Assert.Equal(9ul, node.TakeReady().Snapshot?.Index);
    }

    // All messages in the window were lost, but the member is alive. Each of its answers allows one more message.
    [Fact]
    public void A_window_full_of_lost_appends_opens_again()
    {
        var leader = Leader(members: 2, config: new RaftConfig(Id(1)) { MaximumInflightBytes = 300, MaximumMessageBytes = 0 });
        leader.Turn();
        leader.Acknowledge(2, 1);
        leader.Turn();
        int sent = 0;
        for (int proposal = 0; proposal < 10; proposal++)
        {
            leader.Propose(new byte[100]);
        }

        for (int answer = 0; answer < 12; answer++)
        {
            sent += leader.Turn().OfType<Message.Append>().Count(append => !append.Entries.IsEmpty);
            leader.Step(new Message.AnswerHeartbeat(Id(2), Id(1), leader.Term, 0));
        }

        Assert.Equal(10, sent);
    }

    // Thesis §10.2.1: the leader sends entries without waiting for answers, up to the size of the window.
    [Fact]
    public void A_leader_sends_no_more_than_the_window_allows()
    {
        var leader = Leader(members: 2, config: new RaftConfig(Id(1)) { MaximumInflightMessages = 3, MaximumMessageBytes = 0 });
        leader.Turn();
        leader.Acknowledge(2, 1);
        leader.Turn();
        for (int proposal = 0; proposal < 10; proposal++)
        {
            leader.Propose(new byte[100]);
        }

        Assert.Equal(3, leader.Turn().OfType<Message.Append>().Count(append => !append.Entries.IsEmpty));
        leader.Acknowledge(2, 3);
        Assert.Equal([5, 6], leader.Turn().OfType<Message.Append>().Select(append => append.Entries[0].Index));
    }

    [Fact]
    public void A_member_whose_log_is_unknown_gets_one_message_in_each_heartbeat()
    {
        var leader = Leader(members: 2);
        Assert.Single(leader.Turn().OfType<Message.Append>());
        leader.Propose("x"u8.ToArray());
        Assert.Empty(leader.Turn().OfType<Message.Append>());

        leader.Step(new Message.AnswerHeartbeat(Id(2), Id(1), leader.Term, 0));
        Assert.Single(leader.Turn().OfType<Message.Append>());
    }

    [Fact]
    public void Proposals_of_one_turn_share_an_append()
    {
        var leader = Leader(members: 2);
        leader.Turn();
        leader.Acknowledge(2, 1);
        leader.Turn();
        leader.Propose("x"u8.ToArray());
        leader.Propose("y"u8.ToArray());

        Assert.Equal(2, Assert.Single(leader.Turn().OfType<Message.Append>()).Entries.Length);
    }

    // The answer to a later append has arrived first. It has already confirmed the entries that this refusal concerns.
    [Theory]
    [InlineData(2ul, ReplicationMode.Replicate)]
    [InlineData(3ul, ReplicationMode.Probe)]
    public void A_refusal_of_entries_acknowledged_since_is_ignored(ulong index, object mode)
    {
        var leader = Leader(members: 2);
        for (ulong entry = 1; entry <= 2; entry++)
        {
            leader.Turn();
            leader.Acknowledge(2, entry);
            leader.Propose("x"u8.ToArray());
        }

        leader.Turn();
        leader.Step(new Message.AnswerAppend(Id(2), Id(1), leader.Term, index, IsRejected: true, default));

        Assert.Equal((ReplicationMode)mode, leader.Peers[0].Mode);
    }

    // §7: a follower that needs compacted entries gets the snapshot, and then the entries after it.
    [Fact]
    public void A_member_that_needs_compacted_entries_gets_the_snapshot()
    {
        var leader = Leader(members: 3, Log(1, 1, 1, 1), config: new RaftConfig(Id(1)) { EntriesKeptBehindSnapshot = 0 });
        leader.Turn();
        leader.Acknowledge(2, 5);
        leader.Turn();
        leader.Compact(leader.Applied);
        leader.Step(new Message.AnswerAppend(Id(3), Id(1), leader.Term, 4, IsRejected: true, default));

        var install = Assert.Single(leader.Turn().OfType<Message.InstallSnapshot>());
        Assert.Equal(new LogPosition(2, 5), install.Snapshot.Position);
        Assert.Equal(ReplicationMode.Snapshot, leader.Peers[1].Mode);

        var follower = Node(3, members: 3, log: Log(1), state: new HardState(1, null, 0));
        follower.Step(install);
        var ready = follower.TakeReady();
        Assert.Equal(install.Snapshot, ready.Snapshot);
        Assert.Empty(ready.Committed);
        Assert.Equal(5ul, Assert.IsType<Message.AnswerAppend>(Assert.Single(ready.MessagesAfterPersist)).Index);
        follower.Advance(ready);
        Assert.Equal((5ul, 5ul, 5ul), (follower.AppliedIndex, follower.CommitIndex, follower.LastEntry.Index));

        leader.Step(ready.MessagesAfterPersist[0]);
        Assert.Equal(ReplicationMode.Replicate, leader.Peers[1].Mode);
    }

    [Fact]
    public void A_member_that_needs_trimmed_entries_waits_for_a_snapshot_that_covers_them()
    {
        var leader = Leader(members: 3, Log(1, 1, 1, 1), config: new RaftConfig(Id(1)) { BytesKeptBehindSnapshot = 0 });
        leader.Turn();
        leader.Acknowledge(2, 5);
        leader.Turn();
        leader.Trim();
        Assert.Equal((5ul, false), (leader.CompactedIndex, leader.NeedsSnapshot));

        leader.Step(new Message.AnswerAppend(Id(3), Id(1), leader.Term, 4, IsRejected: true, default));
        Assert.Empty(leader.Turn().OfType<Message.InstallSnapshot>());
        Assert.True(leader.NeedsSnapshot);
        leader.Compact(leader.Applied);

        Assert.Equal(5ul, Assert.Single(leader.Turn().OfType<Message.InstallSnapshot>()).Snapshot.Index);
        Assert.False(leader.NeedsSnapshot);
    }

    // §7: «if the follower receives a snapshot that describes a prefix of its log …, entries following the snapshot are still valid».
    [Fact]
    public void A_snapshot_of_existing_entries_only_commits_them()
    {
        var node = Node(1, members: 2, state: new HardState(1, null, 0), log: Log(1, 1, 1));
        node.Step(new Message.InstallSnapshot(Id(2), Id(1), 1, new SnapshotMetadata(new LogPosition(1, 2), MemberSet.Of([Id(1), Id(2)]))));

        var ready = node.TakeReady();

        Assert.Null(ready.Snapshot);
        Assert.Equal((2ul, 3ul), (node.CommitIndex, node.LastEntry.Index));
    }

    [Fact]
    public void Some_entries_before_a_snapshot_are_kept()
    {
        var node = Node(1, members: 1, config: new RaftConfig(Id(1)) { EntriesKeptBehindSnapshot = 2 });
        node.Campaign();
        for (int entry = 0; entry < 9; entry++)
        {
            node.Propose("x"u8.ToArray());
        }

        node.Turn();
        node.Compact(node.Applied);

        Assert.Null(node.TermAt(7));
        Assert.Equal(1ul, node.TermAt(9));
        Assert.Equal(10ul, node.Snapshot.Index);
    }

    [Fact]
    public void A_leader_limits_its_uncommitted_entries()
    {
        var leader = Leader(members: 3, config: new RaftConfig(Id(1)) { MaximumUncommittedBytes = 500 });
        leader.Turn();
        Assert.Equal(ProposalStatus.Appended, leader.Propose(new byte[400]));
        Assert.Equal(ProposalStatus.TooManyUncommitted, leader.Propose(new byte[400]));
        leader.Turn();
        leader.Acknowledge(2, 2);
        Assert.Equal(ProposalStatus.Appended, leader.Propose(new byte[400]));
    }

    // These entries may never be committed, but they use memory as well.
    [Fact]
    public void Uncommitted_entries_from_before_the_leadership_count_too()
    {
        var leader = Leader(members: 3, [new Entry(1, 1, EntryKind.Command, new byte[400])], config: new RaftConfig(Id(1)) { MaximumUncommittedBytes = 500 });
        Assert.Equal(ProposalStatus.TooManyUncommitted, leader.Propose(new byte[400]));

        leader.Turn();
        leader.Acknowledge(2, 2);

        Assert.Equal(ProposalStatus.Appended, leader.Propose(new byte[400]));
        Assert.Equal(ProposalStatus.TooManyUncommitted, leader.Propose(new byte[400]));
    }

    [Fact]
    public void A_follower_forwards_proposals_to_the_leader_and_refuses_them_without_one()
    {
        var node = Node(2, members: 3);
        Assert.Equal(ProposalStatus.NoLeader, node.Propose("x"u8.ToArray()));
        node.Step(new Message.Heartbeat(Id(1), Id(2), 1, default, 0));
        node.Turn();
        Assert.Equal(ProposalStatus.Forwarded, node.Propose("x"u8.ToArray()));
        Assert.Equal(ProposalStatus.Forwarded, node.Propose("y"u8.ToArray()));

        var forwarded = Assert.IsType<Message.Propose>(Assert.Single(node.Turn()));
        Assert.Equal((Id(1), 2), (forwarded.To, forwarded.Proposals.Length));

        var leader = Leader(members: 3);
        leader.Step(forwarded);
        Assert.Equal(3ul, leader.LastEntry.Index);
    }

    // README.md, «Reads, proposals, transfer»: only with this rule can a member repeat proposals that were lost with a leader.
    [Fact]
    public void A_proposal_is_appended_in_its_own_term_or_never()
    {
        var leader = Leader(members: 3, term: 4);
        foreach (ulong term in (ulong[])[4, 6, 5])
        {
            leader.Step(new Message.Propose(Id(2), Id(1), term, [new Proposal(EntryKind.Command, "x"u8.ToArray())]));
        }

        leader.Turn();
        Assert.Equal([5ul, 5], leader.Terms());

        var follower = Node(2, members: 3);
        follower.Step(new Message.Heartbeat(Id(1), Id(2), 1, default, 0));
        follower.Propose("x"u8.ToArray());
        follower.Step(new Message.Heartbeat(Id(3), Id(2), 2, default, 0));
        Assert.Empty(follower.Turn().OfType<Message.Propose>());
        follower.Propose("x"u8.ToArray());
        follower.Step(new Message.TimeoutNow(Id(3), Id(2), 2));
        follower.Step(new Message.AnswerVote(Id(3), Id(2), 3, IsPreVote: false, IsGranted: true, default));
        follower.Turn();
        Assert.Equal([3ul], follower.Terms());
    }

    // Sent proposals free their memory, and so do proposals that were dropped without a leader.
    [Fact]
    public void A_follower_limits_the_proposals_that_wait_for_a_leader()
    {
        var node = Node(2, members: 3, new RaftConfig(Id(2)) { MaximumUncommittedBytes = 500 });
        for (ulong term = 1; term <= 3; term++)
        {
            node.Step(new Message.Heartbeat(Id(1), Id(2), term, default, 0));
            node.Turn();
            // A single proposal may exceed the limit.
            Assert.Equal(ProposalStatus.Forwarded, node.Propose(new byte[501]));
            node.Turn();
            Assert.Equal(ProposalStatus.Forwarded, node.Propose(new byte[400]));
            Assert.Equal(ProposalStatus.TooManyUncommitted, node.Propose(new byte[101]));
            Assert.Equal(ProposalStatus.Forwarded, node.Propose(new byte[100]));
            Assert.Equal(ProposalStatus.TooManyUncommitted, node.Propose(new byte[1]));
            if (term == 2)
            {
                node.ReportGone(Id(1));
                node.Ticks(41);
            }

            Assert.Equal(term == 2 ? 0 : 2, node.Turn().OfType<Message.Propose>().Sum(propose => propose.Proposals.Length));
        }
    }

    // With large entries the memory limit is reached before the number of entries that a snapshot normally leaves.
    [Theory]
    [InlineData(100, 0, 5)] // all entries fit
    [InlineData(10_000_000, 0, 1)]
    [InlineData(10_000_000, 40_000_000, 3)] // member 3 answers and lacks three entries
    [InlineData(10_000_000, 25_000_000, 2)]
    public void A_snapshot_leaves_as_many_entries_as_fit_into_the_limit(int size, long bytesForPeers, int held)
    {
        var leader = Leader(members: 3);
        for (int entry = 0; entry < 5; entry++)
        {
            leader.Propose(new byte[size]);
            leader.Turn();
            leader.Acknowledge(2, (ulong)entry + 2);
        }

        leader.Acknowledge(3, 3);
        leader.Turn();
        leader.Compact(new SnapshotMetadata(leader.LastEntry, leader.Members), bytesForPeers);

        Assert.Equal(held, Enumerable.Range(2, 5).Count(index => leader.TermAt((ulong)index - 1) is not null && leader.TermAt((ulong)index) is not null));
    }

    // README.md, «Lost disks».
    [Fact]
    public void A_member_whose_disk_lost_acknowledged_entries_stops()
    {
        Assert.Contains("lost a part of its log", Assert.Throws<RaftException>(() => Node(1, 3, state: new HardState(2, null, 5), log: Log(1, 2))).Message, StringComparison.Ordinal);

        var node = Node(1, members: 3, log: Log(1, 1), state: new HardState(1, null, 0));
        var lost = Assert.Throws<RaftException>(() => node.Step(new Message.Heartbeat(Id(2), Id(1), 1, new LogPosition(1, 3), 0)));
        Assert.Contains("entry 3 of term 1 was acknowledged by this member and is not in its log, which ends at 2", lost.Message, StringComparison.Ordinal);
        Assert.Equal(new LogLoss(Term: 1, Id(2), Index: 3), lost.Loss);
    }

    [Fact]
    public void A_member_that_has_lost_entries_elects_nobody_until_a_leader_has_sent_them()
    {
        var complete = Node(1, members: 3, log: Log(1, 1, 2), state: new HardState(2, Id(1), 3));
        var behind = Node(2, members: 3, log: Log(1, 1), state: new HardState(1, null, 2));
        var damaged = Node(3, members: 3, log: Log(1, 1), state: new HardState(1, null, 2), loss: new(Term: 2, Id(1), Index: 3));

        foreach (var candidate in (RaftNode[])[behind, damaged, behind])
        {
            candidate.Campaign();
            Settle([behind, damaged]);
            Assert.Equal((null, null), (behind.Leader, damaged.Leader));
        }

        complete.Campaign();
        Settle([complete, behind, damaged]);
        complete.Tick();
        Settle([complete, behind, damaged]);
        Assert.Equal((Id(1), null), (damaged.Leader, damaged.Loss));
        Assert.Equal(complete.Terms(), damaged.Terms());

        behind.ReportGone(Id(1));
        damaged.ReportGone(Id(1));
        behind.Campaign();
        Settle([behind, damaged]);
        Assert.Equal(RaftRole.Leader, behind.Role);
    }

    [Fact]
    public void Entries_are_consecutive()
    {
        var log = new RaftLog(new LogPosition(2, 5), TermHistory.Empty);
        Assert.Throws<RaftException>(() => log.Append(new Entry(7, 2, EntryKind.Command, default)));
        Assert.Throws<RaftException>(() => log.Append(new Entry(6, 1, EntryKind.Command, default)));
    }
}
