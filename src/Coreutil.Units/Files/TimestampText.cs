using System.Globalization;

namespace Coreutil.Units.Files;

/// <summary>
/// Parses the times that journalctl accepts (systemd.time(7), PARSING TIMESTAMPS): dates, <c>today</c>, <c>-2h</c>, <c>5min ago</c>, <c>@1700000000</c>.
/// </summary>
public static class TimestampText
{
    private static readonly string[] _forms =
        ["yyyy-MM-dd HH:mm:ss", "yyyy-MM-dd HH:mm", "yyyy-MM-dd", "HH:mm:ss", "HH:mm", "yyyy-MM-dd'T'HH:mm:ss", "yyyy-MM-dd'T'HH:mm:ss'Z'"];

    /// <summary>Returns null if the text is not a time. Dates are in the time zone of the machine.</summary>
    public static DateTimeOffset? Parse(string text, DateTimeOffset now)
    {
        now = now.ToLocalTime();
        var midnight = new DateTimeOffset(now.Date, now.Offset);
        string span = text.EndsWith(" ago", StringComparison.Ordinal) ? text[..^4] : text.TrimStart('-', '+');
        return text switch
        {
            "now" => now,
            "today" => midnight,
            "yesterday" => midnight.AddDays(-1),
            "tomorrow" => midnight.AddDays(1),
            _ when text.StartsWith('@') => long.TryParse(text.AsSpan(1), NumberStyles.None, CultureInfo.InvariantCulture, out long seconds) && seconds < int.MaxValue * 4L
                ? DateTimeOffset.FromUnixTimeSeconds(seconds) : null,
            _ when span != text => TimeSpanText.TryParse(span, out var parsed) && parsed is { } length ? text.StartsWith('+') ? now + length : now - length : null,
            _ => DateTimeOffset.TryParseExact(
                text, _forms, CultureInfo.InvariantCulture, text.EndsWith('Z') ? DateTimeStyles.AssumeUniversal : DateTimeStyles.AssumeLocal, out var date) ? date : null,
        };
    }
}
