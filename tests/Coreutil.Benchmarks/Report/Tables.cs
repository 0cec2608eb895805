namespace Coreutil.Benchmarks.Report;

/// <summary>Markdown tables. Their columns are aligned, so a terminal can show them, too.</summary>
internal static class Tables
{
    public static string OfGroup(Row[] rows) => Write(
        ["work", rows[0].SecondPeer?.Program ?? "", rows[0].Peer?.Program ?? "", rows[0].Ours.Program, "ratio", "range"],
        rows.Select(Cells));

    public static string OfOrigins(Result[] results) => Write(
        ["machine", "date", "SHA-256 of the binary", "groups"],
        results.GroupBy(result => result.Origin, result => result.Group)
            .Select(groups => (string[])[groups.Key.Machine, $"{groups.Key.Date:O}", $"{groups.Key.BinaryHash}…", string.Join(", ", groups)]));

    /// <summary>Returns four cells: the peer, its figure, ours and the ratio.</summary>
    public static string SummaryOf(Row? row) => row is null
        ? "not measured | | |"
        : string.Join(" | ", row.Peer?.Program, Figure(row.Peer?.Median, row.Unit), Figure(row.Ours.Median, row.Unit), Figure(row.Ratio));

    private static string[] Cells(Row row) =>
    [
        row.Name, Figure(row.SecondPeer?.Median, row.Unit), Figure(row.Peer?.Median, row.Unit), Figure(row.Ours.Median, row.Unit),
        Figure(row.Ratio), Range(row),
    ];

    /// <summary>A single round has no range.</summary>
    private static string Range(Row row)
    {
        if (row.Rounds.Length == 1)
        {
            return "";
        }

        string unit = row.Ratio is null ? row.Unit : "";
        return $"{Figure(row.Rounds.Min())} to {Figure(row.Rounds.Max(), unit)}";
    }

    private static string Figure(double? value, string unit = "") =>
        value is null ? "" : Statistics.Round(value.Value) + (unit is "" or "/s" ? unit : $" {unit}");

    /// <summary>Leaves out empty columns.</summary>
    private static string Write(string[] header, IEnumerable<string[]> body)
    {
        string[][] lines = [header, [.. header.Select(_ => "---")], .. body];
        var columns = Enumerable.Range(0, header.Length)
            .Where(index => lines[2..].Any(line => line[index] != ""))
            .Select(index => (Index: index, Width: lines.Max(line => line[index].Length)))
            .ToArray();
        return string.Join('\n', lines.Select(line => $"| {string.Join(" | ", columns.Select(column => line[column.Index].PadRight(column.Width)))} |"));
    }
}
