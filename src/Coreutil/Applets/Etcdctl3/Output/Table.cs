namespace Coreutil.Applets.Etcdctl3.Output;

/// <summary>The rows of members, endpoints or a snapshot.</summary>
internal sealed record Table(string[] Headings, List<string[]> Rows)
{
    /// <summary>The simple form.</summary>
    public IEnumerable<string> Lines => Rows.Select(row => string.Join(", ", row));

    public IEnumerable<string> Draw()
    {
        int[] widths = [.. Headings.Select((_, column) => Rows.Append(Headings).Max(row => row[column].Length))];
        string rule = $"+{string.Join('+', widths.Select(width => new string('-', width + 2)))}+";
        var centred = Headings.Select((heading, column) => heading.PadRight((widths[column] + heading.Length + 1) / 2));
        return [rule, DrawRow(centred), rule, .. Rows.Select(DrawRow), rule];

        string DrawRow(IEnumerable<string> cells) =>
            $"| {string.Join(" | ", cells.Select((cell, column) => cell.PadLeft(widths[column])))} |";
    }
}
