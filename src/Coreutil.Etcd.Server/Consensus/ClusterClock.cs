namespace Coreutil.Etcd.Server.Consensus;

/// <summary>A time of the cluster's clock, with the total shift of that clock at this moment.</summary>
internal readonly record struct ClusterTime(DateTimeOffset Date, TimeSpan Shift);

/// <summary>
/// The clock that decides when keys expire. It runs on the machine's monotonic clock, so a change of the machine's date has no effect on the keys. Every
/// heartbeat sets it to the leader's time, and it is never behind a time in the log. A new leader therefore continues the previous leader's time. If the date
/// of a leader's machine differs, the leader moves the clock and all deadlines together by a command.
/// </summary>
internal sealed class ClusterClock(TimeProvider machine, TimeSpan shift) : TimeProvider
{
    /// <summary>A date outside this range means that the machine's clock is not set. Upstream etcd counts nanoseconds since 1970, which end in 2262.</summary>
    private static readonly (DateTimeOffset From, DateTimeOffset To) _possible = (DateTimeOffset.UnixEpoch, new(2200, 1, 1, 0, 0, 0, TimeSpan.Zero));

    private Anchor _anchor = new(new ClusterTime(PossibleDate(machine) ?? _possible.From, shift), machine.GetTimestamp());

    /// <summary>The latest time in the log. Before the first one, the clock may also follow the leader into the past.</summary>
    private DateTimeOffset _last = DateTimeOffset.UnixEpoch;

    public override long TimestampFrequency => machine.TimestampFrequency;

    public override TimeZoneInfo LocalTimeZone => machine.LocalTimeZone;

    /// <summary>The date of the machine's own clock, or the cluster's date if the machine's clock is not set.</summary>
    public DateTimeOffset MachineDate => PossibleDate(machine) ?? Now.Date;

    public ClusterTime Now
    {
        get
        {
            var (time, timestamp) = Volatile.Read(ref _anchor);
            return time with { Date = time.Date + machine.GetElapsedTime(timestamp) };
        }
    }

    /// <summary>The time without its shifts. It means the same on all members, however much of the log each of them has applied.</summary>
    public ulong UnmovedTicks
    {
        get
        {
            var now = Now;
            return (ulong)(now.Date.UtcTicks - now.Shift.Ticks);
        }
    }

    public override long GetTimestamp() => machine.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        machine.CreateTimer(callback, state, dueTime, period);

    public override DateTimeOffset GetUtcNow() => Now.Date;

    /// <summary>Moves the clock forward to the time of a command in the log. Only the consensus loop calls this method and the following ones.</summary>
    public void Observe(DateTimeOffset stamped)
    {
        _last = stamped > _last ? stamped : _last;
        if (Now is var now && stamped > now.Date)
        {
            Set(now with { Date = stamped });
        }
    }

    /// <summary>Sets the clock to the leader's time. Otherwise keys would expire early or late under a next leader whose machine has another date.</summary>
    /// <param name="unmovedTicks">Its <see cref="UnmovedTicks"/>, or zero.</param>
    public void FollowLeader(ulong unmovedTicks)
    {
        var now = Now;
        long ticks = (long)unmovedTicks + now.Shift.Ticks;
        if (unmovedTicks > 0 && ticks >= _possible.From.UtcTicks && ticks < _possible.To.UtcTicks)
        {
            var date = new DateTimeOffset(ticks, TimeSpan.Zero);
            Set(now with { Date = date > _last ? date : _last });
        }
    }

    /// <summary>Moves this clock after the store's time was moved.</summary>
    public void Follow(TimeSpan shift)
    {
        var now = Now;
        _last += shift - now.Shift;
        Set(new ClusterTime(now.Date + (shift - now.Shift), shift));
    }

    /// <summary>Sets the clock to the machine's date after the log was read. Only the machine knows how long the member was down.</summary>
    public void OnRecovered()
    {
        var date = MachineDate;
        Set(Now with { Date = date > _last ? date : _last });
    }

    private static DateTimeOffset? PossibleDate(TimeProvider machine) =>
        machine.GetUtcNow() is var date && date >= _possible.From && date < _possible.To ? date : null;

    private void Set(ClusterTime time) => Volatile.Write(ref _anchor, new Anchor(time, machine.GetTimestamp()));

    private sealed record Anchor(ClusterTime Time, long Timestamp);
}
