using System.Text;
using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Metrics;

/// <summary>
/// Checks the metrics of another program before they join fleetd's, because Prometheus drops a whole answer for one bad line.
/// </summary>
internal static partial class ForeignMetrics
{
    private const string Name = "(?<name>[a-zA-Z_:][a-zA-Z0-9_:]*)";
    private const string Label = """[a-zA-Z_][a-zA-Z0-9_]*="([^"\\]|\\[\\"n])*["]""";
    private const string Value = @"(-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?|[-+]Inf|NaN)";

    /// <summary>Returns the lines of the wanted names. If no two programs share a name, no family is twice in the joined answer.</summary>
    /// <exception cref="InvalidDataException">The text is not in Prometheus' format, or has none of the names.</exception>
    public static string Select(string text, Func<string, bool> isWanted)
    {
        var selected = new StringBuilder();
        var seen = new HashSet<string>(StringComparer.Ordinal);
        foreach (var (index, line) in text.Split('\n').Index().Where(numbered => numbered.Item.Length > 0))
        {
            var match = Line().Match(line);
            if (!match.Success || !seen.Add(match.Groups["key"].Value))
            {
                throw new InvalidDataException($"line {index + 1} is not in Prometheus' text format, or repeats an earlier one");
            }

            if (isWanted(match.Groups["name"].Value))
            {
                selected.Append(line).Append('\n');
            }
        }

        return selected.Length > 0 ? selected.ToString() : throw new InvalidDataException("it has none of the expected metrics");
    }

    [GeneratedRegex(
        "^((?<key># HELP " + Name + ") .*"
        + "|(?<key># TYPE " + Name + ") (counter|gauge|histogram|summary|untyped)"
        + "|(?<key>" + Name + @"(\{" + Label + "(," + Label + @")*\})?) " + Value + @")\z",
        RegexOptions.ExplicitCapture)]
    private static partial Regex Line();
}
