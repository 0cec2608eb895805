using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;
using static Coreutil.Tests.Etcd.Server.Consensus.LoopMember;

namespace Coreutil.Tests.Etcd.Server.Consensus;

/// <summary>The clock that determines when keys expire, on a machine whose date is changed.</summary>
public sealed class ClusterClockTests
{
    private readonly SteppedTime _machine = new();

    // A new leader must continue from the time of the old leader. Otherwise keys would live longer by the difference of the clocks.
    [Fact]
    public void The_clock_is_never_behind_the_newest_time_in_the_log()
    {
        var clock = new ClusterClock(_machine, default);
        var stamped = _machine.GetUtcNow().AddMinutes(10);

        clock.Observe(stamped);
        clock.Observe(stamped.AddMinutes(-5));

        Assert.Equal(stamped, clock.GetUtcNow());
        _machine.DateError = TimeSpan.FromHours(-3);
        _machine.Advance(TimeSpan.FromSeconds(7));
        Assert.Equal(stamped.AddSeconds(7), clock.GetUtcNow());
    }

    // The new member first receives a snapshot. The cluster's time was corrected before that.
    [Fact]
    public void A_new_member_follows_a_cluster_whose_time_was_moved_back()
    {
        var clock = new ClusterClock(_machine, default);

        clock.Follow(TimeSpan.FromHours(-1));

        Assert.Equal(new ClusterTime(_machine.GetUtcNow().AddHours(-1), TimeSpan.FromHours(-1)), clock.Now);
    }

    [Fact]
    public async Task A_member_takes_the_time_from_the_entries_that_it_applies()
    {
        await using var member = await StartAsync(members: 3);
        var ahead = member.Time.GetUtcNow().AddMinutes(10);

        await member.ReceiveAsync(Append(Second, 1, previous: default, commit: 1, Set("/k") with { Now = ahead }));

        Assert.Equal(ahead, member.Clock.GetUtcNow());
    }

    [Theory]
    [InlineData(-1)] // the newest log entry is from yesterday, so the machine's date is used
    [InlineData(1)] // the machine's date is before the newest log entry
    public void After_a_start_the_clock_shows_the_later_of_both_dates(int days)
    {
        var clock = new ClusterClock(_machine, default);
        var last = _machine.GetUtcNow().AddDays(days);
        clock.Observe(last);

        clock.OnRecovered();

        Assert.Equal(days < 0 ? _machine.GetUtcNow() : last, clock.GetUtcNow());
    }

    // An administrator or NTP corrects the date of the leader's machine. The key must keep its remaining time, also after a restart.
    [Theory]
    [InlineData(-3600)]
    [InlineData(3600)]
    public async Task A_change_of_the_date_does_not_change_the_lifetime_of_a_key(int seconds)
    {
        var member = await StartAsync(members: 1);
        var now = member.Time.GetUtcNow();
        await member.Propose(Set("/k") with { Now = now, Deadline = now.AddSeconds(100) });
        member.Time.DateError = TimeSpan.FromSeconds(seconds);

        await member.TickAsync(20);
        var deadline = member.Store.View.Keys.Find(["k"])!.Deadline!.Value;
        Assert.InRange((deadline - member.Time.GetUtcNow()).TotalSeconds, 96, 99);
        Assert.Equal(member.Time.GetUtcNow(), member.Clock.GetUtcNow());

        await member.TickAsync(950);
        Assert.NotNull(member.Store.View.Keys.Find(["k"]));
        await member.TickAsync(50);
        Assert.Null(member.Store.View.Keys.Find(["k"]));
        await member.DisposeAsync();
    }

    // A machine without a battery for its clock starts with any date, until NTP corrects it.
    [Theory]
    [InlineData(1)]
    [InlineData(1970)]
    [InlineData(2300)]
    [InlineData(9999)]
    public async Task A_date_that_is_wrong_by_centuries_changes_no_lifetime(int year)
    {
        var before = await StartAsync(members: 1);
        var start = before.Time.GetUtcNow();
        await before.Propose(Set("/k") with { Now = start, Deadline = start.AddSeconds(100) });
        for (int change = 1; change <= 2; change++)
        {
            before.Time.DateError = new DateTimeOffset(year, 6, 1, 0, 0, 0, TimeSpan.Zero) - before.Time.GetUtcNow();
            await before.TickAsync(110);
            Assert.InRange(SecondsLeft(before), 110 - (22 * change), 112 - (22 * change));

            before.Time.DateError = TimeSpan.Zero;
            await before.TickAsync(110);
            Assert.InRange(SecondsLeft(before), 99 - (22 * change), 101 - (22 * change));
            Assert.Equal(before.Time.GetUtcNow(), before.Clock.GetUtcNow());
        }

        await before.Propose(Set("/last") with { Now = before.Time.GetUtcNow() });
        await using var member = await before.RestartAsync();

        await member.TickAsync(540);
        Assert.NotNull(member.Store.View.Keys.Find(["k"]));
        await member.TickAsync(40);
        Assert.Null(member.Store.View.Keys.Find(["k"]));

        static double SecondsLeft(LoopMember member) => (member.Store.View.Keys.Find(["k"])!.Deadline!.Value - member.Clock.GetUtcNow()).TotalSeconds;
    }

    [Theory]
    [InlineData(1)]
    [InlineData(9999)]
    public void A_member_without_a_clock_follows_the_leader_and_then_the_log(int year)
    {
        _machine.DateError = new DateTimeOffset(year, 6, 1, 0, 0, 0, TimeSpan.Zero) - _machine.GetUtcNow();
        var clock = new ClusterClock(_machine, default);
        Assert.Equal(DateTimeOffset.UnixEpoch, clock.GetUtcNow());
        var leader = new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

        clock.FollowLeader((ulong)leader.UtcTicks);
        clock.FollowLeader((ulong)new DateTime(2300, 1, 1).Ticks);
        clock.FollowLeader((ulong)new DateTime(1969, 1, 1).Ticks);
        Assert.Equal(leader, clock.GetUtcNow());
        Assert.Equal(leader, clock.MachineDate);

        clock.Observe(leader.AddHours(1));
        clock.OnRecovered();
        Assert.Equal(leader.AddHours(1), clock.GetUtcNow());
    }

    // The old leader proposed to move the time, and then ended. The next leader has this entry in its log, but does not know yet that it is committed.
    [Theory]
    [InlineData(-3600)]
    [InlineData(3600)]
    public async Task A_leader_elected_during_a_correction_lets_no_key_expire_early(int seconds)
    {
        await using var member = await StartAsync(members: 3);
        var old = member.Time.GetUtcNow();
        var key = Set("/k") with { Now = old, Deadline = old.AddSeconds(100) };
        var move = new StoreCommand(StoreAction.MoveTime, "/", old) { Deadline = old.AddSeconds(seconds) };
        await member.ReceiveAsync(Append(Second, 1, previous: default, commit: 1, key, move));
        member.Time.DateError = TimeSpan.FromSeconds(seconds);
        member.Peers.Present = [Second];

        await member.ReceiveAsync(new Message.TimeoutNow(Second, Self, 1));
        await member.Replicated.ProposeAsync(Set("/late") with { Now = old, Deadline = old.AddSeconds(100) }, CancellationToken.None).Soon();
        await member.TickAsync(20);

        Assert.All((string[])["k", "late"], name =>
            Assert.InRange((member.Store.View.Keys.Find([name])!.Deadline!.Value - member.Time.GetUtcNow()).TotalSeconds, 97, 99));
    }

    // The date of the old leader and the date of this member differ by an hour.
    [Theory]
    [InlineData(-3600)]
    [InlineData(3600)]
    public async Task A_new_leader_continues_with_the_time_of_the_old_one(int seconds)
    {
        await using var member = await StartAsync(members: 3);
        var time = member.Time.GetUtcNow().AddSeconds(seconds);
        await member.ReceiveAsync(
            Append(Second, 1, previous: default, commit: 1, Set("/k") with { Now = time, Deadline = time.AddSeconds(100) }),
            Heartbeat(Second, 1) with { LeaderTime = (ulong)time.UtcTicks });
        member.Peers.Present = [Second];

        await member.ReceiveAsync(new Message.TimeoutNow(Second, Self, 1));
        await member.TickAsync(20);

        Assert.InRange((member.Store.View.Keys.Find(["k"])!.Deadline!.Value - member.Time.GetUtcNow()).TotalSeconds, 97, 99);
    }

    // Messages of a replaced leader may still arrive, and a damaged peer may send anything.
    [Fact]
    public async Task Only_the_leader_sets_the_time()
    {
        await using var member = await StartAsync(members: 3);
        var time = member.Time.GetUtcNow();
        await member.ReceiveAsync(Heartbeat(Second, 2) with { LeaderTime = (ulong)time.UtcTicks });

        await member.ReceiveAsync(
            Heartbeat(Third, 1) with { LeaderTime = (ulong)time.AddHours(1).UtcTicks },
            Heartbeat(Second, 2) with { LeaderTime = 0 },
            Heartbeat(Second, 2) with { LeaderTime = ulong.MaxValue });

        Assert.Equal(time, member.Clock.GetUtcNow());
    }

    [Fact]
    public async Task The_correction_of_the_time_survives_a_restart_from_a_snapshot()
    {
        var before = await StartAsync(members: 1, snapshotCount: 1);
        before.Time.DateError = TimeSpan.FromHours(-1);
        await before.TickAsync(10);
        await before.FinishSnapshotAsync();
        Assert.InRange(before.Store.TimeShift.TotalSeconds, -3601, -3599);

        await using var member = await before.RestartAsync();

        Assert.Equal(before.Store.TimeShift, member.Store.TimeShift);
        Assert.Equal(before.Store.TimeShift, member.Clock.Now.Shift);
    }

    // Requests with the time before the correction are proposed after it.
    [Theory]
    [InlineData(-3600)]
    [InlineData(3600)]
    public async Task A_request_with_the_old_time_lets_no_key_expire_early(int seconds)
    {
        await using var member = await StartAsync(members: 1);
        var old = member.Time.GetUtcNow();
        await member.Propose(Set("/k") with { Now = old, Deadline = old.AddSeconds(100) });
        member.Time.DateError = TimeSpan.FromSeconds(seconds);
        await member.TickAsync(1);

        await member.Propose(Set("/late") with { Now = old, Deadline = old.AddSeconds(100) });
        await member.TickAsync(20);

        Assert.All((string[])["k", "late"], key =>
            Assert.InRange((member.Store.View.Keys.Find([key])!.Deadline!.Value - member.Time.GetUtcNow()).TotalSeconds, 97, 99));
    }
}
