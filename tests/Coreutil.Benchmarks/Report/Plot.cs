using System.Text.RegularExpressions;

namespace Coreutil.Benchmarks.Report;

/// <summary>Draws the rows "N nouns: work" as an SVG with one group of bars for each N. The bars begin at zero.</summary>
internal sealed record Plot(string Noun, string Work, string Title)
{
    private const int Width = 360;
    private const int Baseline = 170;
    private const int TallestBar = 105;
    private const int BarWidth = 42;

    public static Plot[] All { get; } =
    [
        new("member", "PUT, 64 connections, CPU per request", "CPU time of all members for a PUT"),
        new("watcher", "one event, p99", "Time until 99% of the watchers have an event"),
        new("key", "memory", "Memory of a member"),
        new("unit", "start", "Time to start all units"),
        new("machine", "10 units each are active", "Time to start 10 units on each machine"),
    ];

    public string FileName => $"performance-{Noun}s.svg";

    public bool Shows(Row row) => Regex.IsMatch(row.Name, $"^[0-9,]+ {Noun}s?: {Work}$");

    public string Draw(Row[] rows)
    {
        double most = rows.SelectMany(SeriesOf).Max(series => series.Median);
        var legend = rows.SelectMany(SeriesOf).DistinctBy(series => series.Program).Select(series => $"""<tspan dx="8" fill="{Colour(series)}">■ {series.Program}</tspan>""");
        var groups = rows.SelectMany((row, index) => Bars(row, (index + 0.5) * Width / rows.Length, most));
        return $"""
            <svg xmlns="http://www.w3.org/2000/svg" width="{Width}" height="195" font-family="sans-serif" font-size="11" text-anchor="middle">
            <rect width="100%" height="100%" fill="white" stroke="#ccc"/>
            <text x="50%" y="20" font-weight="bold">{Title} ({rows[0].Unit})</text>
            <text x="50%" y="38">{string.Concat(legend)}</text>
            <path d="M8 {Baseline}H{Width - 8}" stroke="#999"/>
            {string.Join('\n', groups)}
            </svg>

            """;
    }

    private static IEnumerable<string> Bars(Row row, double centre, double most)
    {
        yield return $"""<text x="{centre:0}" y="{Baseline + 16}">{row.Name.Split(':')[0]}</text>""";
        double left = centre - (SeriesOf(row).Length * BarWidth / 2.0);
        foreach (var series in SeriesOf(row))
        {
            double height = series.Median / most * TallestBar;
            yield return $"""<rect x="{left + 2:0}" y="{Baseline - height:0.#}" width="{BarWidth - 4}" height="{height:0.#}" fill="{Colour(series)}"/>""";
            yield return $"""<text x="{left + (BarWidth / 2):0}" y="{Baseline - height - 4:0}">{Statistics.Round(series.Median)}</text>""";
            left += BarWidth;
        }
    }

    private static Series[] SeriesOf(Row row) => row.Peer is null ? [row.Ours] : [row.Peer, row.Ours];

    private static string Colour(Series series) => series.Role == Role.Ours ? "#0b62c4" : "#777";
}
