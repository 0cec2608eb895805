using Coreutil.Raft;
using static Coreutil.Tests.Raft.NodeHarness;

namespace Coreutil.Tests.Raft;

// README.md of Coreutil.Raft, «Catching up» and «Lost disks».
public sealed class CatchingUpTests
{
    [Fact]
    public void The_pause_after_a_failed_snapshot_doubles_up_to_the_limit()
    {
        var leader = LeaderThatSendsSnapshot();
        List<int> pauses = [];

        for (int failure = 0; failure < 5; failure++)
        {
            leader.ReportSnapshot(Id(3), isDelivered: false);
            pauses.Add(CountTicksUntilSnapshot(leader));
        }

        Assert.Equal([10, 20, 40, 60, 60], pauses);
    }

    [Fact]
    public void A_snapshot_without_a_result_is_asked_for_again() => Assert.Equal(60, CountTicksUntilSnapshot(LeaderThatSendsSnapshot()));

    [Fact]
    public void A_repeated_request_keeps_the_entries_after_the_snapshot_that_may_still_arrive()
    {
        var leader = LeaderThatSendsSnapshot();
        leader.Propose(new byte[1]);
        leader.Turn();
        leader.Acknowledge(2, 4);
        leader.Turn();
        leader.Compact(leader.Applied, bytesForPeers: 1000);

        CountTicksUntilSnapshot(leader);
        leader.Trim();

        Assert.Equal(3ul, leader.CompactedIndex);
    }

    [Fact]
    public void A_member_that_has_lost_entries_gets_them_although_the_leader_had_counted_them()
    {
        RaftNode[] nodes = [Node(1, members: 3), Node(2, members: 3), Node(3, members: 3)];
        nodes[0].Campaign();
        Settle(nodes);
        nodes[2] = Node(3, members: 3, state: new(1, Id(1), 0), loss: new(Term: 1, Id(1), Index: 1));

        Run(nodes);

        Assert.Equal((null, nodes[0].LastEntry), (nodes[2].Loss, nodes[2].LastEntry));
    }

    [Fact]
    public void A_majority_that_has_lost_entries_elects_the_member_that_has_sent_them()
    {
        var loss = new LogLoss(Term: 2, Id(1), Index: 3);
        RaftNode[] nodes =
        [
            Node(1, members: 3, log: Log(1, 2, 2), state: new(2, Id(1), 3)),
            Node(2, members: 3, log: Log(1), state: new(1, null, 1), loss: loss),
            Node(3, members: 3, log: Log(1), state: new(1, null, 1), loss: loss),
        ];

        Run(nodes);

        Assert.All(nodes, node => Assert.Equal((Id(1), null, 4ul), (node.Leader, node.Loss, node.CommitIndex)));
    }

    [Fact]
    public void An_entry_of_a_later_leader_ends_the_loss_before_it_is_committed()
    {
        var node = Node(2, members: 3, log: Log(1), state: new(1, null, 1), loss: new(Term: 2, Id(1), Index: 2));

        node.Step(new Message.Append(Id(1), Id(2), 4, new(1, 1), [Command(2, 2)], 1));
        node.Turn();
        Assert.NotNull(node.Loss);

        node.Step(new Message.Append(Id(1), Id(2), 4, new(2, 2), [Command(3, 4)], 1));
        node.Turn();
        Assert.Null(node.Loss);
    }

    [Fact]
    public void A_member_that_may_not_stand_gives_a_silent_leader_up()
    {
        var learner = Node(4, members: 3);
        learner.Step(new Message.Heartbeat(Id(1), Id(4), 1, default, 0));

        learner.Ticks(20);

        Assert.Equal((null, RaftRole.Follower), (learner.Leader, learner.Role));
    }

    private static void Run(RaftNode[] nodes)
    {
        for (int tick = 0; tick < 100; tick++)
        {
            Array.ForEach(nodes, node => node.Tick());
            Settle(nodes);
        }
    }

    private static RaftNode LeaderThatSendsSnapshot()
    {
        var config = new RaftConfig(Id(1)) { EntriesKeptBehindSnapshot = 0, BytesKeptBehindSnapshot = 0, LongestSnapshotWaitTicks = 60 };
        var leader = Leader(members: 3, Log(1, 1), config: config);
        leader.Turn();
        leader.Acknowledge(2, 3);
        leader.Turn();
        leader.Compact(leader.Applied);
        leader.Step(new Message.AnswerAppend(Id(3), Id(1), leader.Term, 2, IsRejected: true, default));
        Assert.Single(leader.Turn().OfType<Message.InstallSnapshot>());
        return leader;
    }

    private static int CountTicksUntilSnapshot(RaftNode leader) => Enumerable.Range(1, 1000).First(_ =>
    {
        leader.Tick();
        leader.Step(new Message.AnswerHeartbeat(Id(3), Id(1), leader.Term, 0));
        return leader.Turn().OfType<Message.InstallSnapshot>().Any();
    });
}
