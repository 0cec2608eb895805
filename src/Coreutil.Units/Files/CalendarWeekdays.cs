namespace Coreutil.Units.Files;

/// <summary>The weekdays of a calendar event: <c>Mon..Fri</c>, <c>Mon-Fri</c>, <c>Sat,Sunday</c>.</summary>
internal sealed class CalendarWeekdays
{
    private const int Week = 7;
    private const int ShortName = 3;

    private static readonly string[] _names = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

    // Monday is 0.
    private readonly SortedSet<int> _days;

    private CalendarWeekdays(SortedSet<int> days) => _days = days;

    public static CalendarWeekdays All { get; } = new([.. Enumerable.Range(0, Week)]);

    /// <summary>Returns null if the text is not a list of weekdays.</summary>
    /// <param name="warnings">Receives the reasons why systemd refuses a text that is accepted here.</param>
    public static CalendarWeekdays? TryParse(string text, List<string> warnings)
    {
        if (text.Contains(",,", StringComparison.Ordinal))
        {
            warnings.Add("it has two commas in a row");
        }

        var days = new SortedSet<int>();
        foreach (string part in text.Split(',', StringSplitOptions.RemoveEmptyEntries))
        {
            string[] range = part.Split(["..", "-"], 2, StringSplitOptions.None);
            if (ParseDay(range[0], warnings) is not { } first || ParseDay(range[^1], warnings) is not { } last)
            {
                return null;
            }

            if (last < first)
            {
                warnings.Add("a range of weekdays cannot go past Sunday");
                last += Week;
            }

            days.UnionWith(Enumerable.Range(first, last - first + 1).Select(day => day % Week));
        }

        return new(days);
    }

    public bool Contains(DayOfWeek day) => _days.Contains((day - DayOfWeek.Monday + Week) % Week);

    /// <summary>Returns an empty text for the whole week. Three or more days in a row become a range.</summary>
    public override string ToString()
    {
        if (_days.Count == Week)
        {
            return "";
        }

        var rows = _days.Index().GroupBy(day => day.Item - day.Index, day => _names[day.Item][..ShortName]);
        return string.Join(',', rows.Select(row => row.Count() > 2 ? $"{row.First()}..{row.Last()}" : string.Join(',', row)));
    }

    private static int? ParseDay(string word, List<string> warnings)
    {
        int day = Array.FindIndex(_names, name => name.StartsWith(word, StringComparison.OrdinalIgnoreCase));
        if (day < 0 || word.Length < ShortName)
        {
            return null;
        }

        if (word.Length != ShortName && word.Length != _names[day].Length)
        {
            warnings.Add("a weekday needs three letters or its whole name");
        }

        return day;
    }
}
