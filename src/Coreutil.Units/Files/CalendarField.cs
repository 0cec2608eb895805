namespace Coreutil.Units.Files;

/// <summary>One field of a calendar event: <c>*</c>, or numbers, ranges <c>1..5</c> and repetitions <c>0/15</c> with commas.</summary>
internal sealed class CalendarField
{
    private readonly CalendarScale _scale;
    private readonly Series[] _parts;

    private CalendarField(CalendarScale scale, Series[] parts) => (_scale, _parts) = (scale, parts);

    public bool IsFromEnd => _scale == CalendarScale.LastDays;

    /// <summary>Returns null if the text is not a field.</summary>
    /// <param name="warnings">Receives the reasons why systemd refuses a text that is accepted here.</param>
    public static CalendarField? TryParse(string text, CalendarScale scale, List<string> warnings)
    {
        if (text == "*")
        {
            return new(scale, [new(scale.Lowest, scale.Highest, scale.Unit, "*")]);
        }

        if (text.Contains('*', StringComparison.Ordinal))
        {
            warnings.Add("a * must stand alone in its field");
        }

        var parts = new List<Series>();
        foreach (string written in text.Split(','))
        {
            if (ParsePart(written == "*" ? "*/1" : written, scale, warnings) is not { } part)
            {
                return null;
            }

            parts.Add(part);
        }

        return new(scale, [.. parts.Distinct().OrderBy(part => part.Text, StringComparer.Ordinal)]);
    }

    public bool Contains(long value) => First(value) == value;

    /// <summary>Returns the lowest value that is not below this one, or null.</summary>
    public long? First(long from) => _parts.Min(part => part.FirstFrom(from));

    public IEnumerable<long> From(long from)
    {
        for (; First(from) is { } value; from = value + 1)
        {
            yield return value;
        }
    }

    public override string ToString() => string.Join(',', _parts.Select(part => part.Text));

    private static Series? ParsePart(string text, CalendarScale scale, List<string> warnings)
    {
        string[] repetition = text.Split('/', 2);
        string[] range = repetition[0].Split("..", 2);
        bool hasStep = repetition.Length == 2;
        long? start = range[0] == "*" ? scale.Lowest : scale.ParseValue(range[0]);
        long step = hasStep ? scale.ParseNumber(repetition[1]) ?? 0 : scale.Unit;
        if (start is not { } first || first < scale.Lowest || first > scale.Highest || step == 0)
        {
            return null;
        }

        if (range.Length == 1)
        {
            return hasStep ? Repetition(first, step, scale, warnings) : Single(first, scale);
        }

        if (scale.ParseValue(range[1]) is not { } end || end < first)
        {
            return null;
        }

        if (scale == CalendarScale.Seconds && !hasStep && first + step > end)
        {
            warnings.Add("a range of seconds needs two values");
        }

        return Range(first, end - ((end - first) % step), step, scale);
    }

    private static Series Single(long value, CalendarScale scale) => new(value, value, scale.Unit, scale.Format(value, digits: 2));

    private static Series? Range(long first, long last, long step, CalendarScale scale)
    {
        if (last > scale.Highest)
        {
            return null;
        }

        string range = $"{scale.Format(first, digits: 2)}..{scale.Format(last, digits: 2)}";
        string text = step == scale.Unit ? range : $"{range}/{scale.Format(step, digits: 1)}";
        return first == last ? Single(first, scale) : new(first, last, step, text);
    }

    private static Series Repetition(long start, long step, CalendarScale scale, List<string> warnings)
    {
        // A repetition goes forward in time, so the last days of a month count down.
        var (first, last) = scale == CalendarScale.LastDays ? (((start - 1) % step) + 1, start) : (start, scale.Highest);
        if (first + step > last)
        {
            warnings.Add("a step is so large that nothing repeats");
            return Single(start, scale);
        }

        return new(first, last, step, $"{scale.Format(start, digits: 2)}/{scale.Format(step, digits: 1)}");
    }

    private sealed record Series(long Lowest, long Highest, long Step, string Text)
    {
        public long? FirstFrom(long from)
        {
            long steps = (Math.Max(0, from - Lowest) + Step - 1) / Step;
            long value = Lowest + (steps * Step);
            return value <= Highest ? value : null;
        }
    }
}
