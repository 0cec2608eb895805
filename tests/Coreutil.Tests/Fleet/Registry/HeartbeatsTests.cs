using Coreutil.Fleet.Registry.Watching;

namespace Coreutil.Tests.Fleet.Registry;

// A machine renews its registration after half of its TTL (fleet.md §2).
public sealed class HeartbeatsTests
{
    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(30);
    private readonly SteppedTime _time = new();

    [Theory]
    [InlineData(30, true, 13, false)]
    [InlineData(30, true, 14, true)] // one second before half of the TTL
    [InlineData(60, true, 14, false)] // the TTL of the machine counts, not that of the engine
    [InlineData(10, true, 5, true)]
    [InlineData(29, false, 12, false)] // from a listing, which shows only the remaining time
    [InlineData(20, false, 4, true)]
    [InlineData(0, true, 13, false)] // events of etcd 3 contain no TTL, and that of the engine counts
    [InlineData(0, true, 14, true)]
    [InlineData(0, false, 0, true)] // listings of etcd 3 neither, and nobody knows when the last heartbeat was
    public void A_heartbeat_is_due_shortly_before_half_of_the_TTL_has_passed(int left, bool isWhole, int elapsed, bool isDue)
    {
        var heartbeats = new Heartbeats(_time);
        if (isWhole)
        {
            heartbeats.OnWritten("machines/m1/object", TimeSpan.FromSeconds(left));
        }
        else
        {
            heartbeats.OnListed("machines/m1/object", TimeSpan.FromSeconds(left));
        }

        _time.Advance(TimeSpan.FromSeconds(elapsed));

        Assert.Equal(isDue ? ["m1"] : [], heartbeats.Due(["m1"], TimeSpan.FromSeconds(30)));
    }

    // The engine takes its snapshot first. m3 expires a moment later.
    [Fact]
    public void A_machine_that_vanished_after_the_snapshot_is_due_and_a_renewed_one_is_not()
    {
        var heartbeats = new Heartbeats(_time);
        Beat(heartbeats, "m3", "m2", "m1");
        _time.Advance(TimeSpan.FromSeconds(20));
        Beat(heartbeats, "m1");
        heartbeats.OnWritten("machines/m2/x-api", _ttl);
        heartbeats.OnRemoved("machines/m3/object");

        Assert.Equal(["m2", "m3"], heartbeats.Due(["m1", "m2", "m3"], _ttl).Order(StringComparer.Ordinal));
    }

    // m2 and m3 were lost together. The mirror receives all events at once.
    [Fact]
    public void A_heartbeat_that_arrives_late_does_not_prove_that_its_machine_has_survived()
    {
        var heartbeats = new Heartbeats(_time);
        Beat(heartbeats, "m3", "m2", "m1", "m3", "m1");
        heartbeats.OnRemoved("machines/m2/object");
        Assert.Equal(["m3"], heartbeats.Due(["m1", "m3"], _ttl));

        Beat(heartbeats, "m3");
        Assert.Empty(heartbeats.Due(["m1", "m3"], _ttl));
    }

    private static void Beat(Heartbeats heartbeats, params string[] machineIds) => Array.ForEach(machineIds, id => heartbeats.OnWritten($"machines/{id}/object", _ttl));
}
