using System.Collections.Immutable;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.State;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Units;

/// <summary>Starts its unit at calendar times, or a certain time after an event (monotonic).</summary>
public sealed class TimerUnit : TriggerUnit
{
    private readonly OneShotTimer _timer;
    private readonly TimerStamps _stamps;
    private readonly HashSet<int> _spent = [];
    private DateTimeOffset _activeSince;
    private DateTimeOffset? _lastTrigger;
    private DateTimeOffset _startup;

    public TimerUnit(UnitDefinition definition, TriggerHost host)
        : base(definition, host)
    {
        _timer = new(host.Time, host.Post, OnDue);
        _startup = host.Startup;
        _stamps = StampsIn(host.StateDirectory);
    }

    /// <summary>Returns the stamps of the unitd with this state directory.</summary>
    public static TimerStamps StampsIn(string stateDirectory) => new(Path.Combine(stateDirectory, "run"));

    /// <summary>The time when the timer starts its unit next. Null if there is none.</summary>
    public DateTimeOffset? NextElapse { get; private set; }

    /// <summary>The next time of each monotonic line, in the order of the file, as it was when the timer began to wait.</summary>
    public ImmutableArray<DateTimeOffset?> NextOfDelays { get; private set; } = [];

    public ImmutableArray<DateTimeOffset?> NextOfCalendar { get; private set; } = [];

    public DateTimeOffset? LastTrigger => _lastTrigger;

    public DateTimeOffset Clock => Now;

    public override void Stop(bool isRestart)
    {
        Arm(null);
        (NextOfDelays, NextOfCalendar) = ([], []);
        Leave();
    }

    public override void OnTriggeredChanged(SupervisedUnit triggered)
    {
        if (Sub is TriggerState.Waiting or TriggerState.Elapsed || (Sub == TriggerState.Running && triggered.IsIdle))
        {
            EnterWaiting();
        }
    }

    /// <summary>A start that a condition has skipped, or whose dependency has failed, does not change the unit.</summary>
    public override void OnTriggeredJobEnded(SupervisedUnit triggered)
    {
        if (Sub == TriggerState.Running && triggered.IsIdle)
        {
            EnterWaiting();
        }
    }

    public override void OnClockSet(TimeSpan by)
    {
        // A time from the disk belongs to the clock of another boot.
        if (_lastTrigger is { } last && last >= _activeSince && last <= Now - by)
        {
            _lastTrigger = last + by;
        }

        (_activeSince, _startup) = (_activeSince + by, _startup + by);
        base.OnClockSet(by);
    }

    /// <summary>
    /// Called after the clock was set and all units were adjusted. If the clock has passed a calendar time, the timer starts its unit now, as systemd does.
    /// </summary>
    public void FollowClock()
    {
        if (Sub != TriggerState.Waiting)
        {
            return;
        }

        _lastTrigger = _lastTrigger > Now ? Now : _lastTrigger;
        if (NextOfCalendar.Any(next => next <= Now))
        {
            Arm(null);
            Elapse();
        }
        else
        {
            EnterWaiting();
        }
    }

    public override void Forget()
    {
        Arm(null);
        File.Delete(_stamps.PathOf(Name));
    }

    protected override void Activate()
    {
        _activeSince = Now;
        _spent.Clear();
        var stamp = Settings.IsPersistent ? _stamps.Read(Name) : null;
        _lastTrigger = TimerStamps.IsInFuture(stamp, Now) ? null : stamp;
        if (_lastTrigger is null)
        {
            Stamp();
        }

        EnterWaiting();
    }

    protected override TriggerMemory RememberMore(TriggerMemory memory) =>
        memory with { ActiveSince = _activeSince, LastTrigger = _lastTrigger, Startup = _startup, Spent = [.. _spent.Order()] };

    protected override void Resume(TriggerMemory memory)
    {
        (_activeSince, _lastTrigger, _startup) = (memory.ActiveSince, memory.LastTrigger, memory.Startup);
        _spent.UnionWith(memory.Spent);
        if (Sub is TriggerState.Waiting or TriggerState.Elapsed)
        {
            EnterWaiting();
        }
    }

    private TimerSettings Settings => Definition.Timer!;

    protected override void WaitAnew() => EnterWaiting();

    private void EnterWaiting()
    {
        NextOfDelays = [.. Settings.Delays.Select(NextOf)];
        NextOfCalendar = [.. Settings.Calendar.Select(NextInCalendar)];
        if (NextOfDelays.Concat(NextOfCalendar).Min() is not { } next)
        {
            Arm(null);
            Enter(Settings.RemainsAfterElapse || !IsTriggeredIdle(Settings.Unit) ? TriggerState.Elapsed : TriggerState.Dead);
            return;
        }

        Arm(next + (Settings.RandomizedDelay * Random.Shared.NextDouble()));
        Enter(TriggerState.Waiting);
    }

    /// <summary>Counts from the last firing, because a run may end in an hour that the clocks repeat, before the same time.</summary>
    private DateTimeOffset? NextInCalendar(CalendarSpec spec)
    {
        var next = spec.Next(_lastTrigger ?? Now);
        return next <= Now && !Settings.IsPersistent ? spec.Next(Now) : next;
    }

    private DateTimeOffset? NextOf((TimerBase Base, TimeSpan Delay) line, int index)
    {
        var triggered = Host.Find(Settings.Unit);
        DateTimeOffset? begin = line.Base switch
        {
            TimerBase.Active => _activeSince,
            TimerBase.Boot or TimerBase.Startup => _startup,
            TimerBase.UnitActive => Latest(triggered?.LastActive, _lastTrigger),
            _ => Latest(triggered?.LastInactive, _lastTrigger),
        };
        bool isOnce = line.Base is TimerBase.Active or TimerBase.Boot or TimerBase.Startup;
        if (begin is not { } from || _spent.Contains(index))
        {
            return null;
        }

        var next = from + line.Delay;
        if (isOnce && _lastTrigger is not null && next <= Now)
        {
            _spent.Add(index);
            return null;
        }

        return next;
    }

    /// <summary>The runtime's timers can end a little early. The same calendar time would then be due again after the run.</summary>
    private void OnDue()
    {
        if (NextElapse > Now && NextOfCalendar.Contains(NextElapse))
        {
            _timer.Arm(NextElapse + TimeSpan.FromMilliseconds(1));
            return;
        }

        Elapse();
    }

    private void Elapse()
    {
        _lastTrigger = Now;
        Stamp();
        NextElapse = null;
        Start(Settings.Unit);
    }

    /// <summary>Saves the time of the last run as the time of a file (Persistent=).</summary>
    private void Stamp()
    {
        try
        {
            if (Settings.IsPersistent)
            {
                _stamps.Write(Name, Now);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            Report($"Failed to touch {_stamps.PathOf(Name)}, ignoring: {SystemError.TextOf(failure)}", Priorities.Warning);
        }
    }

    private void Arm(DateTimeOffset? next)
    {
        NextElapse = next;
        _timer.Arm(next);
    }

    private static DateTimeOffset? Latest(DateTimeOffset? left, DateTimeOffset? right) =>
        left is null ? right : right is null ? left : left > right ? left : right;
}
