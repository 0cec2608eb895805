using System.Collections.Immutable;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;

namespace Coreutil.Tests.Etcd.Server.V2;

public sealed class ClusterRecordsTests
{
    private readonly KeyStore _store = new(StoreView.Empty);

    public ClusterRecordsTests()
    {
        Make(MembershipChangeKind.AddVoter, 1, "http://m1:2380");
        Make(MembershipChangeKind.AddLearner, 2, "http://m2:2380");
    }

    [Fact]
    public void A_learner_can_change_its_address_and_stays_one_until_it_gets_its_vote()
    {
        Make(MembershipChangeKind.Update, 2, "http://m2:7001");
        Assert.Equal(MemberSet.Of([new(1)], [new(2)]), ClusterRecords.MemberSetOf(_store.View));

        Make(MembershipChangeKind.AddVoter, 2);
        Assert.Equal(MemberSet.Of([new(1), new(2)]), ClusterRecords.MemberSetOf(_store.View));
        Assert.Equal(["http://m2:7001"], ClusterRecords.Members(_store.View)[1].PeerUrls);
    }

    // RaftNode keeps its last voter, so the list of members in the store must keep it too.
    [Fact]
    public void The_last_voting_member_cannot_be_removed()
    {
        Assert.Equal(MembershipRefusal.LastMember, Refuse(MembershipChangeKind.Remove, 1));
        Assert.Null(Refuse(MembershipChangeKind.Remove, 2));
    }

    [Fact]
    public void A_vote_is_given_once()
    {
        Assert.Null(Refuse(MembershipChangeKind.AddVoter, 2));
        Make(MembershipChangeKind.AddVoter, 2);

        Assert.Equal(MembershipRefusal.IdExists, Refuse(MembershipChangeKind.AddVoter, 2));
    }

    [Fact]
    public void An_announcement_that_follows_the_removal_does_not_bring_the_member_back()
    {
        var second = ClusterRecords.Members(_store.View)[1];
        var late = ClusterRecords.Announcements(_store.View, second, LocalMember.Formats, isLeader: false, default).Single();
        Make(MembershipChangeKind.Remove, 2);

        _store.Apply(late);

        Assert.Equal([1ul], ClusterRecords.Members(_store.View).Select(member => member.Id));
        Assert.Equal(MemberSet.Of([new(1)]), ClusterRecords.MemberSetOf(_store.View));
    }

    private static MembershipRecord Record(MembershipChangeKind kind, ulong id, params ImmutableArray<string> urls) => new(default, kind, id, urls);

    private MembershipRefusal? Refuse(MembershipChangeKind kind, ulong id) => ClusterRecords.Refuse(_store.View, Record(kind, id));

    private void Make(MembershipChangeKind kind, ulong id, params ImmutableArray<string> urls)
    {
        foreach (var command in ClusterRecords.Commands(_store.View, Record(kind, id, urls), DateTimeOffset.UnixEpoch).ToImmutableArray())
        {
            _store.Apply(command);
        }
    }
}
