using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Registry;

// Two engines must never both believe that they lead.
public sealed class EngineLeaseTests
{
    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(10);
    private static readonly RegistryKeys _layout = new("/_coreos.com/fleet/");
    private readonly SteppedTime _time = new();
    private readonly FakeKeys _keys;
    private readonly EngineLease _first;
    private readonly EngineLease _second;

    public EngineLeaseTests()
    {
        _keys = new(_time);
        _first = new(_keys, _layout, "m1", 1, _ttl);
        _second = new(_keys, _layout, "m2", 1, _ttl);
    }

    [Fact]
    public async Task A_renewed_lease_never_expires()
    {
        for (int renewal = 0; renewal < 10; renewal++)
        {
            Assert.Equal(new LeaseOutcome(true, TimeSpan.Zero), await HoldAsync(_first));
            Assert.False((await HoldAsync(_second)).IsLeader);
            _time.Advance(_ttl - TimeSpan.FromSeconds(1));
        }

        Assert.Equal((true, false), (_first.IsHeld, _second.IsHeld));
        Assert.Equal("m1", _second.Holder?.MachineId);
    }

    [Fact]
    public async Task An_expired_lease_goes_to_the_next_engine_and_returns_when_that_one_is_late()
    {
        var (leader, follower) = (_first, _second);
        Assert.True((await HoldAsync(leader)).IsLeader);
        for (int change = 0; change < 3; change++)
        {
            _time.Advance(_ttl);
            Assert.True((await HoldAsync(follower)).IsLeader);

            // The late engine notices the loss at its next renewal. It may not take the lease back at once.
            Assert.False((await HoldAsync(leader)).IsLeader);
            Assert.False(leader.IsHeld);
            Assert.False((await HoldAsync(leader)).IsLeader);
            (leader, follower) = (follower, leader);
        }
    }

    [Fact]
    public async Task An_engine_follows_that_of_the_previous_release()
    {
        string value = """{"MachineID":"m2","Version":1,"x-revision":7}""";
        await _keys.SetAsync(_layout.Lease, value, new(Ttl: _ttl), TestContext.Current.CancellationToken);

        Assert.Equal(new LeaseOutcome(false, TimeSpan.Zero), await HoldAsync(_first));
    }

    // The renewal may have arrived or not, so the engine reads the lease again.
    [Fact]
    public async Task After_a_renewal_without_an_answer_the_lease_is_not_held()
    {
        for (int outage = 0; outage < 2; outage++)
        {
            Assert.True((await HoldAsync(_first)).IsLeader);
            _keys.GoAway();
            await Assert.ThrowsAsync<EtcdUnavailableException>(() => HoldAsync(_first));
            Assert.False(_first.IsHeld);
            _keys.ComeBack();
        }

        Assert.True((await HoldAsync(_first)).IsLeader);
    }

    [Fact]
    public async Task An_engine_that_displaces_an_older_protocol_waits_until_the_old_lease_has_expired()
    {
        await HoldAsync(_first);
        _time.Advance(TimeSpan.FromSeconds(4));
        var newer = new EngineLease(_keys, _layout, "m3", 2, _ttl);

        Assert.Equal(new LeaseOutcome(true, TimeSpan.FromSeconds(6)), await HoldAsync(newer));

        // The engine's own lease lasts longer than the pause.
        _time.Advance(TimeSpan.FromSeconds(15));
        Assert.False((await HoldAsync(_first)).IsLeader);
        Assert.Equal(new LeaseOutcome(true, TimeSpan.Zero), await HoldAsync(newer));
    }

    [Fact]
    public async Task Only_the_holder_can_release_a_lease()
    {
        await HoldAsync(_first);
        await _second.ReleaseAsync(CancellationToken.None);
        Assert.NotNull(_keys[_layout.Lease]);

        _time.Advance(_ttl);
        await HoldAsync(_second);
        await _first.ReleaseAsync(CancellationToken.None); // this engine does not know yet that it has lost the lease
        Assert.Equal((false, true), (_first.IsHeld, _keys[_layout.Lease] is not null));

        await _second.ReleaseAsync(CancellationToken.None);
        Assert.Equal((false, null), (_second.IsHeld, _keys[_layout.Lease]));
        Assert.True((await HoldAsync(_first)).IsLeader);
    }

    // The process ends during a write. The other machines should not have to wait until the lease expires.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_lease_whose_last_write_had_no_answer_is_released_too(bool isRenewal)
    {
        await (isRenewal ? HoldAsync(_first) : Task.CompletedTask);
        _keys.Written = _ => throw new EtcdUnavailableException(["timeout"]);
        await Assert.ThrowsAsync<EtcdUnavailableException>(() => HoldAsync(_first));
        _keys.Written = null;
        Assert.Equal((false, true), (_first.IsHeld, _keys[_layout.Lease] is not null));

        await _first.ReleaseAsync(CancellationToken.None);
        Assert.Null(_keys[_layout.Lease]);
        await HoldAsync(_second);
        await _first.ReleaseAsync(CancellationToken.None);
        Assert.NotNull(_keys[_layout.Lease]);
    }

    [Fact]
    public async Task The_next_process_on_the_same_machine_takes_over_the_lease()
    {
        await HoldAsync(_first);
        var next = new EngineLease(_keys, _layout, "m1", 1, _ttl);

        Assert.False(await next.IsOthersAsync(CancellationToken.None));
        Assert.Equal(new LeaseOutcome(true, TimeSpan.Zero), await HoldAsync(next));
    }

    [Theory]
    [InlineData("m2", 1, true)]
    [InlineData("m2", 2, true)]
    [InlineData("m2", 0, false)] // an older protocol is displaced
    [InlineData("m1", 1, false)]
    public async Task A_lease_of_another_engine_with_the_same_or_a_newer_protocol_is_respected(string holder, int version, bool isFollowed)
    {
        Assert.False(await _first.IsOthersAsync(CancellationToken.None));
        await HoldAsync(new(_keys, _layout, holder, version, _ttl));
        Assert.Equal(isFollowed, await _first.IsOthersAsync(CancellationToken.None));

        _time.Advance(_ttl);
        Assert.False(await _first.IsOthersAsync(CancellationToken.None));
        Assert.Null(_first.Holder);
    }

    private static Task<LeaseOutcome> HoldAsync(EngineLease lease) => lease.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
}
