using System.Globalization;

namespace Coreutil.Units.Files;

/// <summary>The numbers of one field of a calendar event.</summary>
/// <param name="Unit">The value of a written 1. Seconds are kept as microseconds, because they may have a fraction.</param>
internal sealed record CalendarScale(long Lowest, long Highest, long Unit = 1)
{
    public static CalendarScale Years { get; } = new(1970, 2199);

    public static CalendarScale Months { get; } = new(1, 12);

    public static CalendarScale Days { get; } = new(1, 31);

    /// <summary>The days behind a tilde. 1 is the last day of the month.</summary>
    public static CalendarScale LastDays { get; } = new(1, 28);

    public static CalendarScale Hours { get; } = new(0, 23);

    public static CalendarScale Minutes { get; } = new(0, 59);

    public static CalendarScale Seconds { get; } = new(0, TimeSpan.MicrosecondsPerMinute - 1, TimeSpan.MicrosecondsPerSecond);

    /// <summary>Reads an end of a range. A year with two digits lies between 1970 and 2069.</summary>
    public long? ParseValue(string text) => ParseNumber(text) switch
    {
        < 70 and var year when this == Years => year + 2000,
        < 100 and var year when this == Years => year + 1900,
        var value => value,
    };

    public long? ParseNumber(string text)
    {
        bool mayHaveFraction = this == Seconds && text is not (['.', ..] or [.., '.']);
        var style = mayHaveFraction ? NumberStyles.AllowDecimalPoint : NumberStyles.None;
        if (!decimal.TryParse(text, style, CultureInfo.InvariantCulture, out decimal number) || number > int.MaxValue)
        {
            return null;
        }

        return (long)Math.Round(number * Unit, MidpointRounding.AwayFromZero);
    }

    public string Format(long value, int digits)
    {
        string whole = (value / Unit).ToString(CultureInfo.InvariantCulture).PadLeft(digits, '0');
        return value % Unit == 0 ? whole : string.Create(CultureInfo.InvariantCulture, $"{whole}.{value % Unit:D6}");
    }
}
