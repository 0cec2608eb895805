using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using static Coreutil.Tests.Etcd.Server.Consensus.LoopMember;

namespace Coreutil.Tests.Etcd.Server.Consensus;

/// <summary>
/// A format enters the log only when all members read it. Format 2 stands for such a format here, because this release reads it and a
/// member without an announcement does not.
/// </summary>
public sealed class FormatGateTests
{
    [Fact]
    public async Task A_format_is_written_only_while_every_member_announces_it()
    {
        await using var member = await StartLeaderAsync();
        await AnnounceAsync(member, new FormatRange(2, 3), Self, Second);
        Assert.Contains("not all members read the format", await RefusalAsync(), StringComparison.Ordinal);

        await AnnounceAsync(member, new FormatRange(2, 3), Third);
        Assert.Null(await RefusalAsync());

        await member.Replicated.ProposeAsync(MembershipChangeKind.AddLearner, new Member(4, "", ["http://m4:2380"], []), default).Soon();
        Assert.NotNull(await RefusalAsync());

        async Task<string> RefusalAsync() =>
            (await member.Propose(origin => EncodeInFormat2(origin, Set("/k"))).Soon()).Outcome.Refusal?.Cause!;
    }

    [Fact]
    public async Task The_switch_to_v3_and_an_import_wait_for_the_last_member_that_lacks_their_format()
    {
        await using var member = await StartLeaderAsync();
        await AnnounceAsync(member, new FormatRange(2, 6), Self, Second);
        await AnnounceAsync(member, new FormatRange(2, 4), Third);
        Assert.Null((await member.Propose(V3Records.CreateSecret(default)).Soon()).Outcome.Refusal);
        Assert.Equal(RequestFailure.UnreadableFormat, await FailureOfAsync(new V3Command.Enable()));

        await AnnounceAsync(member, new FormatRange(2, 5), Third);
        Assert.Null(await FailureOfAsync(new V3Command.Enable()));
        Assert.Equal(RequestFailure.UnreadableFormat, await FailureOfAsync(new V3Command.Import(new())));

        await AnnounceAsync(member, new FormatRange(2, 6), Third);
        Assert.Null(await FailureOfAsync(new V3Command.Import(new())));

        async Task<RequestFailure?> FailureOfAsync(V3Command command) => (await member.Loop.ProposeAsync(command, default).Soon()).Failure;
    }

    // The leader has gone back from a newer release, and its old announcement still stands.
    [Fact]
    public async Task A_leader_drops_a_forwarded_command_that_it_cannot_read_itself()
    {
        await using var member = await StartLeaderAsync();
        await AnnounceAsync(member, new FormatRange(2, 7), Self, Second, Third);
        ulong before = member.Loop.CommittedIndex;

        await member.ReceiveAsync(Forwarded(InFormat7(Set("/newer"))));
        await member.ReceiveAsync(Forwarded(InFormat7(Set("/newer")), Encode(default, Set("/k"))));

        Assert.Equal(before + 1, member.Loop.CommittedIndex);
        Assert.Equal(["k"], member.Store.View.Keys.Children!.Names);

        Message.Propose Forwarded(params byte[][] payloads) =>
            new(Second, Self, member.Loop.Term, [.. payloads.Select(payload => new Proposal(EntryKind.Command, payload))]);
    }

    [Fact]
    public async Task A_follower_stops_before_it_saves_a_command_of_a_newer_release()
    {
        await using var member = await StartAsync(members: 3);
        var newer = new Entry(1, 1, EntryKind.Command, InFormat7(Set("/k")));

        member.Loop.TryPost(new Input.Received(new Message.Append(Second, Self, 1, default, [newer], 1)));

        var refusal = await Assert.ThrowsAsync<WalException>(member.UntilFailure);
        Assert.StartsWith("entry 1 from member 2 has command format 7,", refusal.Message, StringComparison.Ordinal);
        Assert.Empty(WriteAheadLog.Open(member.Disk.AfterCrash(), "", default).Content.Entries);
        Assert.Empty(member.Peers.SentSince(0));
    }

    private static byte[] InFormat7(StoreCommand command) => [7, .. Encode(default, command)[1..]];

    private static async Task AnnounceAsync(LoopMember member, FormatRange commands, params NodeId[] ids)
    {
        var formats = ReadableFormats.Unannounced with { Command = commands };
        foreach (var id in ids)
        {
            var announcing = new Member(id.Value, $"m{id}", [], []);
            var command = ClusterRecords.Announcements(member.Store.View, announcing, formats, isLeader: false, default).Single();
            Assert.Null((await member.Propose(command).Soon()).Outcome.Refusal);
        }
    }
}
