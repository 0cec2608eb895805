using Coreutil.Raft;
using static Coreutil.Tests.Raft.NodeHarness;

namespace Coreutil.Tests.Raft;

// README.md of Coreutil.Raft, «Diverged members». Member 1 has committed four entries, and the others have forgotten the last two.
public sealed class DivergenceTests
{
    private static readonly MemberSet _members = MemberSet.Of([Id(1), Id(2), Id(3)]);
    private readonly RaftNode _ahead = Node(1, members: 3, log: Log(1, 2, 2, 2), state: new(2, null, 4));

    public static TheoryData<string, bool> Proofs => new()
    {
        { "another entry", true },
        { "another previous entry", true },
        { "an older term after the commit", true },
        { "a short snapshot", true },
        { "a long snapshot", true },
        { "a read", true },
        { "a lower commit index", false },
        { "a snapshot with the entries", false },
        { "a snapshot without terms", false },
        { "a read of an earlier leader", false },
        { "a read without a term", false },
    };

    [Theory]
    [MemberData(nameof(Proofs))]
    public void A_member_stops_only_if_the_leader_provably_lacks_its_committed_entries(string message, bool hasDiverged)
    {
        _ahead.Step(message switch
        {
            "another entry" => new Message.Append(Id(2), Id(1), 3, new(2, 2), [Command(3, 3)], 3),
            "another previous entry" => new Message.Append(Id(2), Id(1), 3, new(3, 4), [], 4),
            "an older term after the commit" => new Message.Append(Id(2), Id(1), 3, new(1, 7), [], 7),
            "a short snapshot" => Snapshot(new(3, 3), ""),
            "a long snapshot" => Snapshot(new(3, 90), "1:1 2:2 3:3"),
            "a read" => new Message.AnswerReadIndex(Id(2), Id(1), 3, [7], Term: 3),
            "a lower commit index" => new Message.Append(Id(2), Id(1), 3, new(2, 4), [Command(5, 3)], 1),
            "a snapshot with the entries" => Snapshot(new(3, 90), "1:1 2:2 3:5"),
            "a snapshot without terms" => Snapshot(new(3, 90), ""),
            "a read of an earlier leader" => new Message.AnswerReadIndex(Id(2), Id(1), 1, [7], Term: 1),
            _ => new Message.AnswerReadIndex(Id(2), Id(1), 3, [7]),
        });

        var sent = _ahead.Turn(out _, out var reads);
        Assert.Equal(hasDiverged, _ahead.HasDiverged);
        Assert.Equal(hasDiverged, sent.Count + reads.Count == 0);
    }

    [Fact]
    public void A_contradiction_that_the_leader_has_not_committed_is_only_ignored()
    {
        _ahead.Step(new Message.Append(Id(2), Id(1), 3, new(2, 2), [Command(3, 3)], 2));

        Assert.Empty(_ahead.Turn());
        Assert.Equal((false, new LogPosition(2, 4)), (_ahead.HasDiverged, _ahead.LastEntry));
    }

    [Fact]
    public void A_member_that_has_diverged_keeps_its_log_and_stays_silent_also_after_a_restart()
    {
        _ahead.Step(new Message.Append(Id(2), Id(1), 3, new(2, 2), [Command(3, 3)], 3));
        var restarted = new RaftNode(new(Id(1)), new(1), new(3, null, 4), new(default, _members), Log(1, 2, 2, 2), hasDiverged: true);

        foreach (var node in (RaftNode[])[_ahead, restarted])
        {
            node.Step(Snapshot(new(3, 90), ""));
            node.Step(new Message.RequestVote(Id(2), Id(1), 9, new(8, 99), IsPreVote: false, IsTransfer: true));
            node.Ticks(100);

            Assert.Empty(node.Turn());
            Assert.Equal([1, 2, 2, 2], node.Terms());
            Assert.Equal((ProposalStatus.NoLeader, false), (node.Propose(new byte[1]), node.ReadIndex(1)));
        }
    }

    [Theory]
    [InlineData("1:1 2:2 5:40", true)]
    [InlineData("1:1 2:2 4:30 5:40", false)]
    [InlineData("1:1 2:2", false)] // it does not reach the snapshot, so it is of no use
    [InlineData("1:1 2:x", false)]
    public void The_saved_terms_stand_in_for_compacted_entries(string terms, bool hasDiverged)
    {
        var node = new RaftNode(new(Id(1)), new(1), new(5, null, 50), new(new(5, 50), _members), [], terms: TermHistory.Parse(terms));

        node.Step(new Message.Append(Id(2), Id(1), 6, new(2, 29), [Command(30, 4)], 30));

        Assert.Equal(hasDiverged, node.HasDiverged);
    }

    [Fact]
    public void A_member_acknowledges_only_the_committed_entries_that_the_leader_has_shown()
    {
        _ahead.Step(new Message.Append(Id(2), Id(1), 3, new(1, 1), [Command(2, 2)], 1));

        Assert.Equal(2ul, Assert.IsType<Message.AnswerAppend>(Assert.Single(_ahead.Turn())).Index);
    }

    [Fact]
    public void A_candidate_does_not_win_with_the_votes_of_members_whose_committed_entries_it_lacks()
    {
        var later = Node(1, members: 3, log: Log(1, 2, 9, 9), state: new(9, null, 4));
        var restored = Node(2, members: 3, log: Log(1, 2, 3), state: new(3, null, 3));

        later.Campaign();
        Settle([later, restored]);

        Assert.Equal((null, false), (later.Leader, restored.HasDiverged));
    }

    [Fact]
    public void An_election_skips_the_terms_that_the_disks_may_have_forgotten()
    {
        var config = new RaftConfig(Id(1)) { LowestTerm = () => 500 };
        RaftNode[] nodes = [.. Enumerable.Range(1, 3).Select(id => Node((ulong)id, members: 3, config, new(2, null, 2), Log(1, 2)))];

        nodes[0].Campaign();
        Settle(nodes);
        Assert.Equal(500ul, nodes[0].Term);

        nodes[0].TransferLeadership(Id(2));
        Settle(nodes);
        Assert.Equal((RaftRole.Leader, 501ul), (nodes[1].Role, nodes[1].Term));
    }

    private static Message.InstallSnapshot Snapshot(LogPosition position, string terms) =>
        new(Id(2), Id(1), 3, new(position, _members)) { Terms = TermHistory.Parse(terms) };
}
