using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Etcd.Server.Consensus.LoopMember;

namespace Coreutil.Tests.Etcd.Server.Membership;

public sealed class MemberAnnouncerTests
{
    // A new etcd with one member is at index 3.
    [Fact]
    public async Task A_single_member_publishes_its_name_and_the_clusters_version_once()
    {
        await using var port = await ClientPort.OpenAsync();
        for (int start = 0; start < 2; start++)
        {
            await new MemberAnnouncer(port.Local, NullLogger.Instance).RunAsync(CancellationToken.None).Soon();

            var self = Assert.Single(ClusterRecords.Members(port.Member.Store.View));
            Assert.Equal(("m1", "http://m1:2379"), (self.Name, self.ClientUrls.Single()));
            Assert.Equal("2.3.0", ClusterRecords.VersionOf(port.Member.Store.View));
            Assert.Equal(3ul, port.Member.Store.View.Index);
        }
    }

    [Fact]
    public async Task A_joining_member_publishes_its_name_as_soon_as_it_is_admitted()
    {
        await using var port = await ClientPort.OpenAsync();
        var joining = new Member(9, "m9", ["http://m9:2380"], ["http://m9:2379"]);
        var announcing = new MemberAnnouncer(port.With(joining), NullLogger.Instance).RunAsync(CancellationToken.None);

        await port.Member.Replicated.ProposeAsync(MembershipChangeKind.AddLearner, joining, CancellationToken.None);
        await FinishAsync(port, announcing);

        Assert.Equal(["", "m9"], ClusterRecords.Members(port.Member.Store.View).Select(member => member.Name));
    }

    [Fact]
    public async Task A_member_whose_name_was_refused_tries_again()
    {
        await using var port = await ClientPort.OpenAsync();
        // The name is too long for the free space of the log.
        var self = port.Local.Self with { Name = new string('m', 10_000) };
        port.Member.Disk.FreeBytes = 0;
        var announcing = new MemberAnnouncer(port.With(self), NullLogger.Instance).RunAsync(CancellationToken.None);
        await Eventually.IsTrueAsync(() => port.Member.Disk.Refusals > 0, "the disk was not asked");

        port.Member.Disk.FreeBytes = long.MaxValue;
        await FinishAsync(port, announcing);

        Assert.Equal(self.Name, Assert.Single(ClusterRecords.Members(port.Member.Store.View)).Name);
    }

    // The previous leader ended before it had published the version.
    [Fact]
    public async Task A_later_leader_publishes_the_clusters_version()
    {
        await using var port = await ClientPort.OpenAsync(members: 3);
        var member = port.Member;
        await member.ReceiveAsync(Append(
            Second, 1, previous: default, commit: 1, [.. ClusterRecords.Announcements(member.Store.View, port.Local.Self, isLeader: false, member.Time.GetUtcNow())]));
        var announcing = new MemberAnnouncer(port.Local, NullLogger.Instance).RunAsync(CancellationToken.None);
        Assert.Null(ClusterRecords.VersionOf(member.Store.View));

        member.Peers.Present = [Second];
        await member.ReceiveAsync(new Message.TimeoutNow(Second, Self, 1));
        await FinishAsync(port, announcing);

        Assert.Equal("2.3.0", ClusterRecords.VersionOf(member.Store.View));
    }

    /// <summary>Moves the clock until the member has published everything.</summary>
    private static async Task FinishAsync(ClientPort port, Task announcing)
    {
        await Eventually.IsTrueAsync(
            () =>
            {
                port.Member.Time.Advance(Times.Tick);
                return announcing.IsCompleted;
            },
            "the announcer does not finish");
        await announcing;
    }
}
