using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>The times of the timers of one host, as in systemd.timer(5). Only <c>OnCalendar=</c> fires. Stamps outlast a reboot.</summary>
internal sealed class SimulatedTimers(SteppedTime time, Mistake mistake)
{
    private readonly Dictionary<string, DateTimeOffset> _stamps = new(StringComparer.Ordinal);

    public TimerTimes Read(string name, SimulatedUnit? timer) =>
        new(timer?.Times.Last ?? StampOf(name), timer?.Phase == UnitPhase.Running ? timer.Times.Next : null);

    public void SetStamp(string name, DateTimeOffset stamp)
    {
        // A timer rarely returns to a host, so the mistake gives each host a stamp from an earlier stay.
        _stamps[name] = mistake == Mistake.KeepOwnStamps ? _stamps.GetValueOrDefault(name, stamp - TimeSpan.FromHours(1)) : stamp;
    }

    /// <summary>A persistent timer continues at its stamp, and gets one if it has none.</summary>
    public void Start(SimulatedUnit timer)
    {
        var last = IsPersistent(timer) ? StampOf(timer.Name) : null;
        if (IsPersistent(timer))
        {
            _stamps.TryAdd(timer.Name, time.GetUtcNow());
        }

        timer.Times = new(last, NextOf(timer, last ?? time.GetUtcNow()));
    }

    public void Fire(SimulatedUnit timer)
    {
        var now = time.GetUtcNow();
        timer.Times = new(mistake == Mistake.FireWithoutClaim ? null : now, NextOf(timer, now));
        if (IsPersistent(timer))
        {
            _stamps[timer.Name] = now;
        }
    }

    /// <summary>Returns the time until the next firing, in whole milliseconds like the clock, or null if there is none.</summary>
    public TimeSpan? FindPause(SimulatedUnit timer) => timer.Times.Next - time.GetUtcNow() is { } pause
        ? TimeSpan.FromMilliseconds(Math.Max(1, Math.Ceiling(pause.TotalMilliseconds)))
        : null;

    private static bool IsPersistent(SimulatedUnit timer) => timer.Values("Persistent").Contains("true");

    private DateTimeOffset? StampOf(string name) => _stamps.TryGetValue(name, out var stamp) ? stamp : null;

    private DateTimeOffset? NextOf(SimulatedUnit timer, DateTimeOffset after)
    {
        var lines = mistake == Mistake.FireWithoutClaim ? timer.SourceValues("OnCalendar") : timer.Values("OnCalendar");
        return lines.Min(line => CalendarSpec.TryParse(line)!.Next(after));
    }
}
