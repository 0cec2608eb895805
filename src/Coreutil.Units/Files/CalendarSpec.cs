namespace Coreutil.Units.Files;

/// <summary>Calendar events (systemd.time(7)): <c>Mon..Fri *-*-* 08:00:00</c>, <c>*:0/15</c>, <c>daily</c>.</summary>
/// <remarks>The times are local, unless the text ends with UTC or the name of a time zone.</remarks>
public sealed class CalendarSpec
{
    private readonly CalendarWeekdays _weekdays;
    private readonly CalendarField _years;
    private readonly CalendarField _months;
    private readonly CalendarField _days;
    private readonly CalendarField _hours;
    private readonly CalendarField _minutes;
    private readonly CalendarField _microseconds;
    private readonly TimeZoneInfo? _zone;

    internal CalendarSpec(CalendarWeekdays weekdays, CalendarField[] date, CalendarField[] time, TimeZoneInfo? zone)
    {
        (_weekdays, _zone) = (weekdays, zone);
        (_years, _months, _days) = (date[0], date[1], date[2]);
        (_hours, _minutes, _microseconds) = (time[0], time[1], time[2]);
    }

    /// <summary>Why systemd refuses the text, or null. Such forms keep working here, because releases have accepted them.</summary>
    public string? Warning { get; internal init; }

    /// <summary>Returns null if the text is not a calendar event.</summary>
    public static CalendarSpec? TryParse(string text) => CalendarParser.TryParse(text);

    /// <summary>Returns systemd's normalized form.</summary>
    public override string ToString()
    {
        char separator = _days.IsFromEnd ? '~' : '-';
        return $"{_weekdays} {_years}-{_months}{separator}{_days} {_hours}:{_minutes}:{_microseconds} {_zone?.Id}".Trim();
    }

    /// <summary>
    /// Returns the first moment after <paramref name="after"/>, or null if there is none. As in systemd, a time that a change of the
    /// clocks leaves out does not count, and the search never returns to a time that the clock has already shown.
    /// </summary>
    public DateTimeOffset? Next(DateTimeOffset after)
    {
        if (after.Year > CalendarScale.Years.Highest + 1)
        {
            return null;
        }

        var zone = _zone ?? TimeZoneInfo.Local;
        var from = NextWhole(TimeZoneInfo.ConvertTime(after, zone).DateTime, TimeSpan.TicksPerMicrosecond);
        while (FirstLocalTime(from) is { } local)
        {
            if (FirstMoment(local, zone, after) is { } moment)
            {
                return moment;
            }

            // Clocks change by whole minutes.
            from = NextWhole(local, TimeSpan.TicksPerMinute);
        }

        return null;
    }

    private static DateTime NextWhole(DateTime time, long ticks) => time.AddTicks(ticks - (time.Ticks % ticks));

    /// <summary>
    /// Returns when the clock next shows this time, or null if it never does. The zone is asked only about moments, because the framework
    /// guesses for a local time near a change, and guesses wrong where winter time is the exception, as in Europe/Dublin.
    /// </summary>
    private static DateTimeOffset? FirstMoment(DateTime local, TimeZoneInfo zone, DateTimeOffset after)
    {
        var near = new DateTimeOffset(local, TimeSpan.Zero);
        foreach (var side in (DateTimeOffset[])[near.AddDays(-1), near.AddDays(1)])
        {
            var moment = new DateTimeOffset(local, zone.GetUtcOffset(side));
            if (moment > after && zone.GetUtcOffset(moment) == moment.Offset)
            {
                return moment;
            }
        }

        return null;
    }

    private DateTime? FirstLocalTime(DateTime from)
    {
        while (_years.First(from.Year) is not null)
        {
            if (!_years.Contains(from.Year) || !_months.Contains(from.Month))
            {
                from = from.Date.AddDays(1 - from.Day).AddMonths(1);
                continue;
            }

            if (HasDay(from) && FirstTimeOfDay(from.TimeOfDay) is { } time)
            {
                return from.Date + time;
            }

            from = from.Date.AddDays(1);
        }

        return null;
    }

    private bool HasDay(DateTime date)
    {
        int fromEnd = DateTime.DaysInMonth(date.Year, date.Month) - date.Day + 1;
        return _weekdays.Contains(date.DayOfWeek) && _days.Contains(_days.IsFromEnd ? fromEnd : date.Day);
    }

    private TimeSpan? FirstTimeOfDay(TimeSpan from)
    {
        foreach (long hour in _hours.From(from.Hours))
        {
            foreach (long minute in _minutes.From(hour == from.Hours ? from.Minutes : 0))
            {
                var start = TimeSpan.FromMinutes((hour * 60) + minute);
                long passed = (from - start).Ticks / TimeSpan.TicksPerMicrosecond;
                if (_microseconds.First(passed) is { } microseconds)
                {
                    return start + TimeSpan.FromMicroseconds(microseconds);
                }
            }
        }

        return null;
    }
}
