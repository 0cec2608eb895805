using System.Collections.Immutable;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>What is due for a timer.</summary>
/// <param name="Mark">The next <see cref="RunRecord.Mark"/>.</param>
/// <param name="Runs">True if the service runs now.</param>
/// <param name="Skipped">The number of firings that are left out.</param>
public readonly record struct Firing(DateTimeOffset Mark, bool Runs, int Skipped);

/// <summary>
/// The [Timer] section of a timer with <c>Once=true</c>. fleet fires such a timer itself, because the unit manager would start the service
/// without a claim. All decisions follow from the record in the registry, so each machine continues where the last one has ended.
/// </summary>
public sealed class TimerSchedule
{
    private const string Section = "Timer";

    /// <summary>Counting ends here, so that a long pause of a fast timer costs little.</summary>
    private const int MostCounted = 10_000;

    /// <summary>A firing may be this late without <c>Persistent=true</c>. It is the default of <c>AccuracySec=</c>.</summary>
    private static readonly TimeSpan _grace = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan _longestDelay = TimeSpan.FromDays(36_500);

    private readonly List<CalendarSpec> _calendar = [];
    private readonly List<(string Setting, TimeSpan Delay)> _delays = [];
    private TimeSpan _randomDelay;
    private bool _isPersistent;

    private TimerSchedule()
    {
    }

    /// <summary>The settings that make a timer fire without an earlier run.</summary>
    public static ImmutableArray<string> FirstTriggers { get; } = ["OnCalendar", "OnActiveSec", "OnBootSec", "OnStartupSec"];

    private static ImmutableArray<string> Triggers { get; } = [.. FirstTriggers, "OnUnitActiveSec", "OnUnitInactiveSec"];

    /// <summary>The first line that fleet cannot follow, or null. Machines can differ in this, because they need the time zones.</summary>
    public string? Unreadable { get; private set; }

    public static bool IsPersistent(UnitFile file) => file.IsOn(Section, "Persistent");

    public static TimerSchedule Read(string name, UnitFile file)
    {
        var schedule = new TimerSchedule { _isPersistent = IsPersistent(file) };
        foreach (var option in file.Options.Where(option => option.Section == Section))
        {
            bool isIncomplete = UnitName.IsTemplate(name) && option.Value.Contains('%', StringComparison.Ordinal);
            if (!isIncomplete && !schedule.TryAdd(name, option.Name, XFleetSpecifiers.Expand(option.Value, name)))
            {
                schedule.Unreadable ??= $"{option.Name}={option.Value}";
            }
        }

        return schedule;
    }

    /// <summary>Returns the time of the next firing, or null if there is none.</summary>
    public DateTimeOffset? Next(RunRecord record)
    {
        DateTimeOffset?[] times = [NextInCalendar(record.Mark ?? record.Since), NextAfterDelay(record)];
        return times.Min() + _randomDelay;
    }

    /// <summary>Returns when the timer would have fired so often after a run that had ended at once, or null.</summary>
    public DateTimeOffset? FindRepetition(DateTimeOffset started, int count)
    {
        var inCalendar = Enumerable.Range(0, count).Aggregate((DateTimeOffset?)started, (time, _) => NextInCalendar(time));
        var periods = _delays.Where(line => !FirstTriggers.Contains(line.Setting));
        return periods.Select(line => (DateTimeOffset?)(started + (count * line.Delay))).Append(inCalendar).Min();
    }

    /// <summary>True if a further firing follows from the calendar or from the last run.</summary>
    public bool Repeats(RunRecord record) =>
        NextInCalendar(record.Mark ?? record.Since) is not null || _delays.Exists(line => !FirstTriggers.Contains(line.Setting));

    /// <summary>Returns null if nothing is due. Of several firings that are due, at most one runs.</summary>
    /// <param name="canRun">False: the times of the calendar pass without a run.</param>
    public Firing? Decide(RunRecord record, DateTimeOffset now, bool canRun = true)
    {
        var until = now - _randomDelay;
        int passed = 0;
        bool isFresh = false;
        for (var next = NextInCalendar(record.Mark ?? record.Since); next <= until && passed < MostCounted; next = NextInCalendar(next))
        {
            passed++;
            isFresh = until - next <= _grace;
        }

        bool runsByCalendar = canRun && passed > 0 && (isFresh || _isPersistent);
        bool runs = runsByCalendar || (canRun && NextAfterDelay(record) <= until);
        return runs || passed > 0 ? new(until, runs, runsByCalendar ? passed - 1 : passed) : null;
    }

    /// <summary>The random delay is the same on every machine, so that all of them agree on the times.</summary>
    private static double FractionOf(string name) => Convert.ToUInt16(UnitText.HashOf(name)[..4], fromBase: 16) / 65536.0;

    private static TimeSpan? ParseSpan(string text) => TimeSpanText.TryParse(text, out var span) && span < _longestDelay ? span : null;

    private bool TryAdd(string name, string setting, string value)
    {
        if (value.Length == 0 && Triggers.Contains(setting))
        {
            _calendar.Clear();
            _delays.Clear();
            return true;
        }

        switch (setting)
        {
            case "OnCalendar" when CalendarSpec.TryParse(value) is { } spec:
                _calendar.Add(spec);
                return true;
            case "RandomizedDelaySec" when ParseSpan(value) is { } most:
                _randomDelay = most * FractionOf(name);
                return true;
            case "OnCalendar" or "RandomizedDelaySec":
                return false;
            case "OnClockChange" or "OnTimezoneChange":
                return XFleetRequirements.IsFalsy(value);
            case var _ when Triggers.Contains(setting) && ParseSpan(value) is { } delay:
                _delays.Add((setting, delay));
                return true;
            default:
                return !Triggers.Contains(setting);
        }
    }

    private DateTimeOffset? NextInCalendar(DateTimeOffset? after) => after is { } time ? _calendar.Min(spec => spec.Next(time)) : null;

    /// <summary>A cluster has no boot, so the delays after a start or a boot count from the timer's first start, and fire once.</summary>
    private DateTimeOffset? NextAfterDelay(RunRecord record) => _delays.Min(line => line.Setting switch
    {
        "OnUnitActiveSec" => record.Last?.Started + line.Delay,
        "OnUnitInactiveSec" when record.Last is { Result: RunResult.Running } => null,
        "OnUnitInactiveSec" => (record.Last?.Ended ?? record.Last?.Started) + line.Delay,
        _ => record.Mark >= record.Since + line.Delay ? null : record.Since + line.Delay,
    });
}
