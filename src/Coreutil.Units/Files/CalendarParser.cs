using System.Globalization;

namespace Coreutil.Units.Files;

/// <summary>Reads <c>[WEEKDAYS] [DATE] [TIME] [ZONE]</c> (systemd.time(7)).</summary>
internal sealed class CalendarParser
{
    private readonly List<string> _words;
    private readonly List<string> _warnings = [];

    private CalendarParser(string text) => _words = [.. text.Split(' ', StringSplitOptions.RemoveEmptyEntries)];

    public static CalendarSpec? TryParse(string text) => new CalendarParser(text).Parse(text);

    private CalendarSpec? Parse(string text)
    {
        var zone = TakeZone(text);
        if (_words is [var only] && MeaningOf(only) is { } meaning)
        {
            ReplaceWords(meaning);
        }

        var weekdays = TakeWeekdays();
        if (_words is [['@', .. var seconds]] && UtcTimeOf(seconds) is { } utc)
        {
            ReplaceWords(utc);
            zone = TimeZoneInfo.Utc;
        }

        if (_words is [var first, var second] && WhyMisplaced(first, second) is { } reason)
        {
            _warnings.Add(reason);
        }

        var date = ParseDate(_words.Find(word => !IsTime(word)) ?? "*-*-*");
        var time = ParseTime(_words.Find(IsTime) ?? "00:00");
        if (_words.Count > 2 || weekdays is null || date is null || time is null)
        {
            return null;
        }

        return new(weekdays, date, time, zone) { Warning = _warnings.FirstOrDefault() };
    }

    private static string? MeaningOf(string word) => word.ToLowerInvariant() switch
    {
        "minutely" => "*:*",
        "hourly" => "*:00",
        "daily" => "00:00",
        "weekly" => "Mon",
        "monthly" => "*-01",
        "quarterly" => "01,04,07,10-01",
        "semiannually" or "semi-annually" or "biannually" or "bi-annually" => "01,07-01",
        "yearly" or "annually" or "anually" => "01-01",
        _ => null,
    };

    private static string? UtcTimeOf(string unixSeconds)
    {
        bool isNumber = long.TryParse(unixSeconds, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long seconds);
        if (!isNumber || seconds < 0 || seconds > DateTimeOffset.MaxValue.ToUnixTimeSeconds())
        {
            return null;
        }

        return DateTimeOffset.FromUnixTimeSeconds(seconds).ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture);
    }

    private static bool IsTime(string word) => word.Contains(':', StringComparison.Ordinal);

    private static string? WhyMisplaced(string first, string second) => (IsTime(first), IsTime(second)) switch
    {
        (true, true) => $"a second time such as {second} needs its own OnCalendar= line",
        (false, false) => $"only a time or a known time zone may follow the date, and {second} is neither",
        (true, false) => "the date must stand before the time",
        _ => null,
    };

    private static TimeZoneInfo? FindZone(string name)
    {
        if (name.Equals("UTC", StringComparison.OrdinalIgnoreCase))
        {
            return TimeZoneInfo.Utc;
        }

        if (char.IsAsciiLetter(name[0]) && TimeZoneInfo.TryFindSystemTimeZoneById(name, out var zone))
        {
            return zone;
        }

        string[] abbreviations = [TimeZoneInfo.Local.StandardName, TimeZoneInfo.Local.DaylightName];
        return abbreviations.Contains(name, StringComparer.OrdinalIgnoreCase) ? TimeZoneInfo.Local : null;
    }

    private void ReplaceWords(string text)
    {
        _words.Clear();
        _words.AddRange(text.Split(' '));
    }

    private TimeZoneInfo? TakeZone(string text)
    {
        if (_words is not [.., var before, var name] || FindZone(name) is not { } zone)
        {
            return null;
        }

        if (text.EndsWith($"  {name}", StringComparison.Ordinal) && (IsTime(before) || MeaningOf(before) is not null))
        {
            _warnings.Add("only one blank may stand before the time zone");
        }

        _words.RemoveAt(_words.Count - 1);
        return zone;
    }

    private CalendarWeekdays? TakeWeekdays()
    {
        if (_words is not [var first, ..] || !char.IsAsciiLetter(first[0]))
        {
            return CalendarWeekdays.All;
        }

        _words.RemoveAt(0);
        return CalendarWeekdays.TryParse(first, _warnings);
    }

    private CalendarField[]? ParseDate(string text)
    {
        int separator = text.LastIndexOfAny(['-', '~']);
        if (separator < 0)
        {
            return null;
        }

        string day = text[(separator + 1)..];
        var days = text[separator] == '~' && day != "*" ? CalendarScale.LastDays : CalendarScale.Days;
        string[] head = text[..separator].Split('-', 2);
        string year = head.Length == 2 ? head[0] : "*";
        return ParseFields((year, CalendarScale.Years), (head[^1], CalendarScale.Months), (day, days));
    }

    private CalendarField[]? ParseTime(string text)
    {
        string[] parts = text.Split(':', 3);
        string second = parts.Length == 3 ? parts[2] : "00";
        return ParseFields((parts[0], CalendarScale.Hours), (parts[1], CalendarScale.Minutes), (second, CalendarScale.Seconds));
    }

    private CalendarField[]? ParseFields(params (string Text, CalendarScale Scale)[] written)
    {
        var parsed = written.Select(one => CalendarField.TryParse(one.Text, one.Scale, _warnings));
        CalendarField[] fields = [.. parsed.OfType<CalendarField>()];
        return fields.Length == written.Length ? fields : null;
    }
}
