using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.Consensus;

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

        var (origin, read) = StoreCommandCodec.Decode(StoreCommandCodec.Encode(new RequestOrigin(5, 6), command, new ClusterTime(_now, command.TimeShift)));

        Assert.Equal(new RequestOrigin(5, 6), origin);
        Assert.Equal(command, read);
    }

    // The leader's clock determines when a key expires, even if the clock of the member that received the request is wrong.
    [Fact]
    public void The_leaders_time_replaces_the_proposers_and_the_TTL_stays()
    {
        byte[] payload = StoreCommandCodec.Encode(default, new StoreCommand(StoreAction.Set, "/a", _now) { Deadline = _now.AddSeconds(9) }, new ClusterTime(_now, default));

        var (_, stamped) = StoreCommandCodec.Decode(StoreCommandCodec.Stamp(payload, new ClusterTime(_now.AddHours(1), TimeSpan.FromMinutes(3))));

        Assert.Equal((_now.AddHours(1), TimeSpan.FromMinutes(3), _now.AddHours(1).AddSeconds(9)), (stamped.Now, stamped.TimeShift, stamped.Deadline!.Value));
    }

    [Fact]
    public void Other_bytes_are_not_changed() => Assert.Equal([1, 2, 3], StoreCommandCodec.Stamp(new byte[] { 1, 2, 3 }, new ClusterTime(_now, default)).ToArray());
}
