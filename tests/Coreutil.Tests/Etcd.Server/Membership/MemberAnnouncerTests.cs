using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Membership;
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
        var announced = ClusterRecords.Announcements(
            member.Store.View, port.Local.Self, LocalMember.Formats, isLeader: false, member.Time.GetUtcNow());
        await member.ReceiveAsync(Append(Second, 1, previous: default, commit: 1, [.. announced]));
        var announcing = new MemberAnnouncer(port.Local, NullLogger.Instance).RunAsync(CancellationToken.None);
        Assert.Null(ClusterRecords.VersionOf(member.Store.View));

        member.Peers.Present = [Second];
        await member.ReceiveAsync(new Message.TimeoutNow(Second, Self, 1));
        await FinishAsync(port, announcing);

        Assert.Equal("2.3.0", ClusterRecords.VersionOf(member.Store.View));
    }

    [Theory]
    [InlineData(true, 5)]
    [InlineData(false, 9)]
    public async Task The_settings_in_the_config_key_are_taken_over_only_if_release_d8eabb7_wrote_them(bool isOld, int activeSize)
    {
        await using var port = await ClientPort.OpenAsync(members: 3);
        var member = port.Member;
        var settings = Set("/_etcd/config", """{"activeSize":5}""");
        Entry[] log =
        [
            new(1, 1, EntryKind.Command, EncodeInFormat2(default, Set("/k"))),
            new(2, 1, EntryKind.Command, isOld ? EncodeInFormat2(default, settings) : Encode(default, settings)),
        ];
        await member.ReceiveAsync(new Message.Append(Second, Self, 1, default, [.. log], 0));
        member.Peers.Present = [Second];
        await member.ReceiveAsync(new Message.TimeoutNow(Second, Self, 1));

        await FinishAsync(port, new MemberAnnouncer(port.Local, NullLogger.Instance).RunAsync(CancellationToken.None));

        Assert.Equal((isOld, activeSize), (AdminConfig.IsSet(member.Store.View), AdminConfig.Of(member.Store.View).ActiveSize));
    }

    [Fact]
    public async Task The_announced_formats_are_shown_beside_those_of_a_silent_member()
    {
        await using var port = await ClientPort.OpenAsync();
        await new MemberAnnouncer(port.Local, NullLogger.Instance).RunAsync(CancellationToken.None).Soon();
        await port.Member.Replicated.ProposeAsync(MembershipChangeKind.AddLearner, new(9, "", ["http://m9:2380"], []), default);

        var answer = await port.SendAsync("GET", "/v2/stats/formats");

        const string Expected = """
            {"members":[
            {"id":"1","name":"m1","announced":true,"formats":
            {"command":{"oldest":2,"newest":6},"snapshot":{"oldest":2,"newest":3},"wire":{"oldest":1,"newest":1}}},
            {"id":"9","name":"","announced":false,"formats":
            {"command":{"oldest":3,"newest":3},"snapshot":{"oldest":2,"newest":2},"wire":{"oldest":1,"newest":1}}}]}
            """;
        Assert.Equal(Expected.ReplaceLineEndings("") + "\n", answer.Body);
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
