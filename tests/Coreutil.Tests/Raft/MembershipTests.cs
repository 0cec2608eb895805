using Coreutil.Raft;
using static Coreutil.Tests.Raft.NodeHarness;

namespace Coreutil.Tests.Raft;

/// <summary>
/// Thesis §3.10 (transfer of the leadership) and §4 (single changes, learners, a removed leader). src/Coreutil.Raft/README.md defines when a change takes
/// effect.
/// </summary>
public sealed class MembershipTests
{
    [Fact]
    public void A_change_takes_effect_when_it_is_applied()
    {
        var leader = Serving(members: 3);
        Assert.Equal(ProposalStatus.Appended, leader.ProposeMembership(new(MembershipChangeKind.AddVoter, Id(4))));
        leader.Turn();
        Assert.Equal(3, leader.Members.Voters.Length);

        leader.Acknowledge(2, 2);
        leader.Turn();

        Assert.Equal([Id(1), Id(2), Id(3), Id(4)], leader.Members.Voters);
        Assert.Equal([Id(2), Id(3), Id(4)], leader.Peers.Select(peer => peer.Id));
    }

    // §4.1: «a leader is not allowed to append a new configuration entry until its last one has committed». It must also have committed an entry of its own
    // term (raft-dev, 2015).
    [Fact]
    public void Only_one_change_may_be_uncommitted()
    {
        var leader = Leader(members: 3);
        leader.Turn();
        Assert.Equal(ProposalStatus.ChangePending, leader.ProposeMembership(new(MembershipChangeKind.AddVoter, Id(4))));
        leader.Acknowledge(2, 1);
        leader.Turn();
        Assert.Equal(ProposalStatus.Appended, leader.ProposeMembership(new(MembershipChangeKind.AddVoter, Id(4))));
        leader.Turn();
        Assert.Equal(ProposalStatus.ChangePending, leader.ProposeMembership(new(MembershipChangeKind.AddVoter, Id(5))));
        leader.Acknowledge(2, 2);
        leader.Turn();
        Assert.Equal(ProposalStatus.Appended, leader.ProposeMembership(new(MembershipChangeKind.AddVoter, Id(5))));
    }

    [Fact]
    public void Forwarded_changes_wait_for_the_previous_one()
    {
        var leader = Leader(members: 3);
        leader.Turn();
        MembershipChange[] changes = [new(MembershipChangeKind.AddLearner, Id(4)), new(MembershipChangeKind.AddLearner, Id(5))];
        var proposals = changes.Select(change => new Proposal(EntryKind.MembershipChange, change.Encode()));

        leader.Step(new Message.Propose(Id(2), Id(1), leader.Term, [.. proposals]));

        for (ulong index = 1; index <= 3; index++)
        {
            leader.Turn();
            Assert.Equal(index, leader.LastEntry.Index);
            leader.Acknowledge(2, index);
            leader.Turn();
        }

        Assert.Equal([Id(4), Id(5)], leader.Members.Learners);
    }

    // README.md, rule 2: if a member has the next change on its disk, the disk also shows that the previous change is committed.
    [Fact]
    public void The_commit_index_is_saved_with_the_entries()
    {
        var node = Node(2, members: 3, log: Log(1), state: new HardState(1, null, 0));
        node.Step(new Message.Append(Id(1), Id(2), 1, new LogPosition(1, 1), [Command(2, 1)], 1));

        Assert.Equal(1ul, node.TakeReady().HardState!.Commit);
    }

    [Fact]
    public void The_commit_of_a_change_is_saved_before_the_change_is_applied()
    {
        var change = new Entry(1, 1, EntryKind.MembershipChange, new MembershipChange(MembershipChangeKind.AddVoter, Id(4)).Encode());
        var node = Node(2, members: 3, log: [change], state: new HardState(1, null, 0));
        node.Step(new Message.Heartbeat(Id(1), Id(2), 1, change.Position, 0));

        var ready = node.TakeReady();

        Assert.Equal(change, Assert.Single(ready.Committed));
        Assert.Equal(1ul, ready.HardState!.Commit);
    }

    // A separate write would cost a sync without new information.
    [Fact]
    public void A_change_whose_commit_is_already_saved_causes_no_write()
    {
        var change = new Entry(1, 1, EntryKind.MembershipChange, new MembershipChange(MembershipChangeKind.AddVoter, Id(4)).Encode());
        var node = Node(2, members: 3, log: [change, Command(2, 1)], state: new HardState(1, null, 1));

        node.Step(new Message.Heartbeat(Id(1), Id(2), 1, new LogPosition(1, 2), 0));
        var ready = node.TakeReady();

        Assert.Equal(2, ready.Committed.Length);
        Assert.Null(ready.HardState);
    }

    // README.md, rule 3.
    [Fact]
    public void A_member_starts_no_election_before_it_has_applied_all_committed_changes()
    {
        var change = new Entry(1, 1, EntryKind.MembershipChange, new MembershipChange(MembershipChangeKind.AddVoter, Id(4)).Encode());
        var node = Node(1, members: 3, log: [change], state: new HardState(1, null, 1));
        node.Campaign();
        Assert.Equal(RaftRole.Follower, node.Role);

        node.Turn();
        node.Campaign();

        Assert.Equal(RaftRole.PreCandidate, node.Role);
        Assert.Equal(3, node.Turn().OfType<Message.RequestVote>().Count());
    }

    // §4.2.1: «the new server joins the cluster as a non-voting member».
    [Fact]
    public void A_learner_receives_entries_but_does_not_count_and_starts_no_election()
    {
        var members = new SnapshotMetadata(default, MemberSet.Of([Id(1), Id(2)], [Id(3)]));
        RaftNode Of(ulong id) => new(new RaftConfig(Id(id)), new Random((int)id), HardState.Initial, members, []);
        RaftNode[] nodes = [Of(1), Of(2), Of(3)];
        nodes[2].Ticks(100);
        Assert.Equal(RaftRole.Follower, nodes[2].Role);
        nodes[0].Campaign();
        Settle(nodes);
        nodes[0].Propose("x"u8.ToArray());

        Settle(nodes, message => message.To == Id(2));
        Assert.Equal((2ul, 1ul), (nodes[2].LastEntry.Index, nodes[0].CommitIndex));

        nodes[0].Step(new Message.AnswerHeartbeat(Id(2), Id(1), nodes[0].Term, 0));
        Settle(nodes);
        Assert.Equal(2ul, nodes[2].CommitIndex);
    }

    // §4.2.2: «a leader that is removed from the configuration steps down once the Cnew entry is committed». Here it also names its successor.
    [Fact]
    public void A_removed_leader_steps_down_and_transfers_to_the_member_with_the_longest_log()
    {
        RaftNode[] nodes = [Node(1, 3), Node(2, 3), Node(3, 3)];
        nodes[0].Campaign();
        Settle(nodes);
        nodes[0].ProposeMembership(new(MembershipChangeKind.Remove, Id(1)));

        Settle(nodes);

        Assert.Equal(RaftRole.Follower, nodes[0].Role);
        Assert.Contains(nodes[1..], node => node.Role == RaftRole.Leader);
        Assert.All(nodes, node => Assert.Equal([Id(2), Id(3)], node.Members.Voters));
    }

    // The process of the removed leader ends. Without this message the last of two members would wait forever for its vote.
    [Fact]
    public void A_removed_leader_informs_the_others_of_its_removal_before_it_ends()
    {
        RaftNode[] nodes = [Node(1, 2), Node(2, 2)];
        nodes[0].Campaign();
        Settle(nodes);
        nodes[0].ProposeMembership(new(MembershipChangeKind.Remove, Id(1)));

        Settle(nodes, isLost: message => message.To == Id(1) && nodes[0].Role != RaftRole.Leader);

        Assert.Equal(RaftRole.Leader, nodes[1].Role);
    }

    // Without this the last of two members would wait for the vote of a removed member with a longer log.
    [Fact]
    public void A_candidate_learns_the_commit_index_from_the_answers()
    {
        var removal = new Entry(1, 1, EntryKind.MembershipChange, new MembershipChange(MembershipChangeKind.Remove, Id(2)).Encode());
        var node = Node(1, members: 2, log: [removal], state: new HardState(1, null, 0));
        var removed = Node(2, members: 2, log: [removal, Command(2, 1)], state: new HardState(1, null, 1));
        removed.Turn();
        node.Campaign();

        Settle([node, removed]);
        node.Ticks(20);
        Settle([node, removed]);

        Assert.Equal(RaftRole.Leader, node.Role);
        Assert.Equal([Id(1)], node.Members.Voters);
    }

    [Fact]
    public void The_last_voter_cannot_be_removed()
    {
        var members = MemberSet.Of([Id(1)], [Id(2)]);
        Assert.Equal(members, members.After(new(MembershipChangeKind.Remove, Id(1))));
        Assert.Equal(MemberSet.Of([Id(1), Id(2)]), members.After(new(MembershipChangeKind.AddVoter, Id(2))));
        Assert.Equal(MemberSet.Of([Id(1)]), members.After(new(MembershipChangeKind.Remove, Id(2))));
        Assert.Equal(members, members.After(new(MembershipChangeKind.AddLearner, Id(1))));
        Assert.Equal(members, members.After(new(MembershipChangeKind.Update, Id(1))));
    }

    [Fact]
    public void A_change_can_be_decoded_from_its_bytes()
    {
        var change = MembershipChange.Decode(new MembershipChange(MembershipChangeKind.AddLearner, Id(0xABC), "context"u8.ToArray()).Encode());

        Assert.Equal((MembershipChangeKind.AddLearner, Id(0xABC)), (change.Kind, change.Member));
        Assert.Equal("context"u8.ToArray(), change.Context.ToArray());
        Assert.Throws<RaftException>(() => MembershipChange.Decode(new byte[9]));
        Assert.Throws<RaftException>(() => MembershipChange.Decode(new byte[3]));
    }

    // §3.10: the target first receives the whole log. Then it starts an election without a pause. Until then the leader accepts no proposals.
    [Fact]
    public void Leadership_is_transferred_after_the_target_has_the_whole_log()
    {
        var leader = Serving(members: 3);
        leader.Propose("x"u8.ToArray());
        leader.Turn();
        Assert.True(leader.TransferLeadership(Id(3)));
        Assert.Empty(leader.Turn().OfType<Message.TimeoutNow>());
        Assert.Equal(ProposalStatus.LeadershipInTransfer, leader.Propose("y"u8.ToArray()));

        leader.Acknowledge(3, 2);

        Assert.Equal(Id(3), Assert.Single(leader.Turn().OfType<Message.TimeoutNow>()).To);
    }

    // §3.10: «if the transfer does not complete after about an election timeout, the leader aborts it».
    [Fact]
    public void A_transfer_that_does_not_succeed_is_aborted()
    {
        var leader = Serving(members: 3);
        leader.TransferLeadership(Id(3));
        for (int tick = 0; tick < 10; tick++)
        {
            leader.Tick();
            leader.Step(new Message.AnswerHeartbeat(Id(2), Id(1), leader.Term, 0));
        }

        Assert.Equal(ProposalStatus.Appended, leader.Propose("x"u8.ToArray()));
    }

    [Fact]
    public void A_member_that_lacks_the_last_entry_does_not_take_over_yet()
    {
        var leader = Serving(members: 3);
        leader.Acknowledge(3, 1);
        leader.Propose("x"u8.ToArray());
        leader.Turn();

        leader.TransferLeadership(Id(3));

        Assert.Empty(leader.Turn().OfType<Message.TimeoutNow>());
    }

    [Fact]
    public void Each_transfer_has_a_full_timeout()
    {
        var leader = Serving(members: 3);
        for (int transfer = 0; transfer < 2; transfer++)
        {
            leader.TransferLeadership(Id(3));
            for (int tick = 0; tick < 10; tick++)
            {
                Assert.Equal(ProposalStatus.LeadershipInTransfer, leader.Propose("x"u8.ToArray()));
                leader.Tick();
                leader.Step(new Message.AnswerHeartbeat(Id(2), Id(1), leader.Term, 0));
            }

            Assert.Equal(ProposalStatus.Appended, leader.Propose("x"u8.ToArray()));
        }
    }

    // The new member makes the quorum larger, but cannot have answered yet.
    [Fact]
    public void The_addition_of_a_member_does_not_make_the_leader_step_down()
    {
        var leader = Node(1, members: 1);
        leader.Campaign();
        leader.Turn();
        leader.Ticks(9);
        leader.ProposeMembership(new(MembershipChangeKind.AddVoter, Id(2)));
        leader.Turn();

        leader.Tick();

        Assert.Equal((RaftRole.Leader, 2), (leader.Role, leader.Members.Voters.Length));
    }

    // A planned change of the leader must not fail any request. Proposals from followers wait like the leader's own. In the next term their members repeat
    // them.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Forwarded_proposals_wait_for_the_end_of_a_transfer(bool isTransferred)
    {
        var leader = Serving(members: 3);
        leader.TransferLeadership(Id(3));
        leader.Turn();
        leader.Step(new Message.Propose(Id(2), Id(1), leader.Term, [new Proposal(EntryKind.Command, "x"u8.ToArray())]));
        Assert.Empty(leader.Turn());
        Assert.Equal(1ul, leader.LastEntry.Index);

        if (isTransferred)
        {
            leader.Step(new Message.RequestVote(Id(3), Id(1), leader.Term + 1, leader.LastEntry, IsPreVote: false, IsTransfer: true));
            leader.Step(new Message.Heartbeat(Id(3), Id(1), leader.Term, default, 0));
            Assert.Empty(leader.Turn().OfType<Message.Propose>());
        }
        else
        {
            for (int tick = 0; tick < 10; tick++)
            {
                leader.Tick();
                leader.Step(new Message.AnswerHeartbeat(Id(2), Id(1), leader.Term, 0));
            }

            leader.Turn();
            Assert.Equal(2ul, leader.LastEntry.Index);
        }
    }

    [Fact]
    public void The_memory_for_forwarded_proposals_during_a_transfer_is_limited()
    {
        var leader = Leader(members: 3, config: new RaftConfig(Id(1)) { MaximumUncommittedBytes = 500 });
        leader.Turn();
        leader.Acknowledge(2, 1);
        leader.Turn();
        for (int transfer = 1; transfer <= 2; transfer++)
        {
            leader.TransferLeadership(Id(3));
            var proposal = new Proposal(EntryKind.Command, new byte[200]);
            leader.Step(new Message.Propose(Id(2), Id(1), leader.Term, [proposal, proposal, proposal]));
            for (int tick = 0; tick < 10; tick++)
            {
                leader.Tick();
                leader.Step(new Message.AnswerHeartbeat(Id(2), Id(1), leader.Term, 0));
            }

            leader.Turn();
            Assert.Equal(1 + (2 * (ulong)transfer), leader.LastEntry.Index);
            leader.Acknowledge(2, leader.LastEntry.Index);
            leader.Turn();
        }
    }

    [Fact]
    public void Short_waits_for_a_leader_are_not_added_up()
    {
        var node = Node(2, members: 3);
        var leaderIsThere = new Message.Heartbeat(Id(1), Id(2), 1, default, 0);
        node.Step(leaderIsThere);
        node.Turn();
        for (int round = 0; round < 5; round++)
        {
            node.Propose("x"u8.ToArray());
            node.ReportGone(Id(1));
            node.Ticks(9);
            Assert.Empty(node.Turn().OfType<Message.Propose>());

            node.Step(leaderIsThere);

            Assert.Single(node.Turn().OfType<Message.Propose>());
        }
    }

    [Fact]
    public void A_proposal_that_waits_too_long_for_a_leader_is_dropped()
    {
        var node = Node(2, members: 3);
        node.Step(new Message.Heartbeat(Id(1), Id(2), 1, default, 0));
        Assert.Equal(ProposalStatus.Forwarded, node.Propose("x"u8.ToArray()));
        node.ReportGone(Id(1));
        for (int tick = 0; tick < 50; tick++)
        {
            node.Tick();
            node.Turn();
        }

        node.Step(new Message.Heartbeat(Id(1), Id(2), 1, default, 0));

        Assert.Equal((Id(1), 1ul), (node.Leader!.Value, node.Term));
        Assert.Empty(node.Turn().OfType<Message.Propose>());
    }

    [Fact]
    public void A_transfer_needs_no_election_timeout()
    {
        RaftNode[] nodes = [Node(1, 3), Node(2, 3), Node(3, 3)];
        nodes[0].Campaign();
        Settle(nodes);
        nodes[0].TransferLeadership(Id(2));

        Settle(nodes);

        Assert.Equal(RaftRole.Leader, nodes[1].Role);
        Assert.All(nodes, node => Assert.Equal((2ul, Id(2)), (node.Term, node.Leader!.Value)));
    }

    [Theory]
    [InlineData(1)] // the leader itself
    [InlineData(9)] // an unknown member
    public void Only_another_voter_can_take_over(ulong target) => Assert.False(Serving(members: 3).TransferLeadership(Id(target)));

    private static RaftNode Serving(int members)
    {
        var leader = Leader(members);
        leader.Turn();
        leader.Acknowledge(2, 1);
        leader.Turn();
        return leader;
    }
}
