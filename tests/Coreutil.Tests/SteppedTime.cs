namespace Coreutil.Tests;

/// <summary>A clock that the test moves. Due timers fire in their order, each at its own time.</summary>
internal sealed class SteppedTime : TimeProvider
{
    private static readonly DateTimeOffset _start = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);
    private readonly Lock _lock = new();
    private readonly List<Alarm> _alarms = [];
    private TimeSpan _now;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    /// <summary>The time since the clock was created.</summary>
    public TimeSpan Now
    {
        get
        {
            lock (_lock)
            {
                return _now;
            }
        }
    }

    /// <summary>The lengths of the timers that are now pending.</summary>
    public TimeSpan[] Awaited
    {
        get
        {
            lock (_lock)
            {
                return [.. _alarms.Select(alarm => alarm.Due - alarm.Set).Order()];
            }
        }
    }

    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

    /// <summary>The error of the date. Timestamps are not affected.</summary>
    public TimeSpan DateError { get; set; }

    public override long GetTimestamp() => Now.Ticks;

    public override DateTimeOffset GetUtcNow() => _start + Now + DateError;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var alarm = new Alarm(this, () => callback(state));
        alarm.Change(dueTime, period);
        return alarm;
    }

    public void Advance(TimeSpan by)
    {
        var end = GetUtcNow() + by;
        while (TryRingNext(end))
        {
        }
    }

    /// <summary>
    /// Moves the clock to the next alarm that is due until <paramref name="end"/> and fires it. Without such an alarm it moves the clock to the end and returns
    /// false.
    /// </summary>
    public bool TryRingNext(DateTimeOffset end)
    {
        var next = TakeNext(end - DateError - _start);
        next?.Ring();
        return next is not null;
    }

    /// <summary>
    /// Waits until code begins to wait for exactly this pause, and then moves the clock by it. A loop has then finished all work of its turn, however slow the
    /// machine is. A pause of another length fails the test.
    /// </summary>
    public async Task PassAsync(TimeSpan pause)
    {
        await UntilAwaitedAsync(pause);
        Advance(pause);
    }

    /// <summary>Moves the clock to the end of a pause of this length, whenever the pause began.</summary>
    public async Task PassRestAsync(TimeSpan pause) => Advance(await FindDueAsync(pause, hasJustBegun: false) - Now);

    /// <summary>Moves the clock by a step whenever a timer is due within it, until the task has ended.</summary>
    public async Task PassUntilAsync(Task task, TimeSpan step)
    {
        var limited = task.Soon();
        while (!limited.IsCompleted)
        {
            Advance(Awaited.Any(pause => pause <= step) ? step : TimeSpan.Zero);
            await Task.Delay(1, TestContext.Current.CancellationToken);
        }

        await limited;
    }

    /// <summary>Returns when code begins to wait for exactly this pause.</summary>
    public Task UntilAwaitedAsync(TimeSpan pause) => FindDueAsync(pause, hasJustBegun: true);

    private async Task<TimeSpan> FindDueAsync(TimeSpan pause, bool hasJustBegun)
    {
        // An alarm counts only if two successive looks find it. A time limit that is not reached is gone by the second look.
        Alarm? found = null;
        await Eventually.IsTrueAsync(
            () =>
            {
                lock (_lock)
                {
                    var before = found;
                    found = _alarms.Find(alarm => alarm.Due - alarm.Set == pause && (!hasJustBegun || alarm.Set == _now) && (before is null || alarm == before));
                    return found is not null && found == before;
                }
            },
            () =>
            {
                lock (_lock)
                {
                    return $"no timer of {pause} was set at {_now}; pending timers: {string.Join(", ", _alarms.Select(alarm => alarm.Due - alarm.Set))}";
                }
            });
        return found!.Due;
    }

    private Alarm? TakeNext(TimeSpan end)
    {
        lock (_lock)
        {
            var next = _alarms.Where(alarm => alarm.Due <= end).MinBy(alarm => alarm.Due);
            _now = next is null ? end : next.Due > _now ? next.Due : _now;
            next?.SetAgain();
            return next;
        }
    }

    private sealed class Alarm(SteppedTime time, Action ring) : ITimer
    {
        private TimeSpan _period;

        public TimeSpan Set { get; private set; }

        public TimeSpan Due { get; private set; }

        public void Ring() => ring();

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (time._lock)
            {
                time._alarms.Remove(this);
                _period = period;
                if (dueTime >= TimeSpan.Zero)
                {
                    (Set, Due) = (time._now, time._now + dueTime);
                    time._alarms.Add(this);
                }

                return true;
            }
        }

        /// <summary>Sets the alarm for its next period. An alarm without a period ends.</summary>
        public void SetAgain() => Change(_period > TimeSpan.Zero ? _period : Timeout.InfiniteTimeSpan, _period);

        public void Dispose() => Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
