using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

public sealed class StoreCommandCodecTests
{
    private static readonly DateTimeOffset _now = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    [Fact]
    public void A_command_can_be_decoded_from_its_bytes()
    {
        var command = new StoreCommand(StoreAction.CompareAndSwap, "/a/\udcff", _now)
        {
            Value = "v",
            PrevValue = "p",
            PrevIndex = 7,
            IsRefresh = true,
            Deadline = _now.AddSeconds(9),
            Space = StoreSpace.Auth,
            TimeShift = TimeSpan.FromHours(-1),
        };

        byte[] payload = CommandEnvelope.Encode(new RequestOrigin(5, 6), new ClusterTime(_now, command.TimeShift), command);
        var envelope = CommandEnvelope.Decode(payload);

        Assert.Equal(new RequestOrigin(5, 6), envelope.Origin);
        Assert.Equal(command, StoreCommandCodec.Read(envelope));
    }

    [Fact]
    public void A_command_of_release_d8eabb7_has_the_same_fields_and_no_shift()
    {
        const string Origin = "0500000000000000" + "0600000000000000";
        const string Time = "0080B5F7F57F9F08";
        const string SetWithDeadline = "01" + "00" + "08" + "8096980000000000" + "0000000000000000";
        byte[] payload = Convert.FromHexString("02" + Origin + Time + SetWithDeadline + "022F61" + "0176" + "00");

        var envelope = CommandEnvelope.Decode(payload);

        var expected = new StoreCommand(StoreAction.Set, "/a", DateTimeOffset.UnixEpoch)
        {
            Value = "v",
            Deadline = DateTimeOffset.UnixEpoch.AddSeconds(1),
        };
        Assert.Equal((new RequestOrigin(5, 6), expected), (envelope.Origin, StoreCommandCodec.Read(envelope)));
    }

    // The leader's clock determines when a key expires, even if the clock of the member that received the request is wrong.
    [Fact]
    public void The_leaders_time_replaces_the_proposers_and_the_TTL_stays()
    {
        var command = new StoreCommand(StoreAction.Set, "/a", _now) { Deadline = _now.AddSeconds(9) };
        byte[] payload = CommandEnvelope.Encode(default, new ClusterTime(_now, default), command);
        var leaders = new ClusterTime(_now.AddHours(1), TimeSpan.FromMinutes(3));

        var stamped = StoreCommandCodec.Read(CommandEnvelope.Decode(CommandEnvelope.Stamp(payload, leaders)));

        Assert.Equal((_now.AddHours(1), TimeSpan.FromMinutes(3), _now.AddHours(1).AddSeconds(9)), (stamped.Now, stamped.TimeShift, stamped.Deadline!.Value));
    }

    [Fact]
    public void Other_bytes_are_not_changed() => Assert.Equal([1, 2, 3], CommandEnvelope.Stamp(new byte[] { 1, 2, 3 }, new ClusterTime(_now, default)).ToArray());
}
