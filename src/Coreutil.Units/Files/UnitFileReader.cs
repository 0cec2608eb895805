using System.Collections.Immutable;
using System.Text;

namespace Coreutil.Units.Files;

/// <summary>
/// Reads unit files like systemd, which is more tolerant than fleet's parser. Invalid lines are skipped with a remark. Comments are allowed between continued
/// lines. A backslash at the end of a line joins it with the next line by a space.
/// </summary>
public static class UnitFileReader
{
    // Other white space, such as the no-break space, is text for systemd.
    private static readonly char[] _blanks = [' ', '\t'];

    /// <summary>An option with the position where its line begins, starting at one.</summary>
    public readonly record struct PlacedOption(UnitOption Option, int Line, int Column);

    /// <summary>The options of a file, and a remark for each line without effect.</summary>
    public sealed record Content(ImmutableArray<PlacedOption> Options, ImmutableArray<ParseFailure> Remarks)
    {
        public UnitFile File => new([.. Options.Select(placed => placed.Option)]);
    }

    public static Content Read(string text)
    {
        var options = ImmutableArray.CreateBuilder<PlacedOption>();
        var remarks = ImmutableArray.CreateBuilder<ParseFailure>();
        string? section = null;
        foreach (var (line, number) in JoinLines(text))
        {
            string content = line.Trim(_blanks);
            int column = line.Length - line.TrimStart(_blanks).Length + 1;
            if (content.Length == 0)
            {
                continue;
            }

            if (content[0] == '[')
            {
                section = content[^1] == ']' ? content[1..^1] : null;
                if (section is null)
                {
                    remarks.Add(new(number, column, $"invalid section header '{content}': systemd refuses the file (load state error), unitd ignores all up to the next section"));
                }

                continue;
            }

            if (content.StartsWith("\uFEFF[", StringComparison.Ordinal))
            {
                remarks.Add(new(number, column, "a second byte order mark hides this section from systemd and unitd: remove it"));
                continue;
            }

            int equals = content.IndexOf('=', StringComparison.Ordinal);
            if (section is null || equals < 0)
            {
                remarks.Add(new(number, column, section is null ? "assignment outside of a section, ignored" : "missing '=', the line is ignored"));
                continue;
            }

            string value = content[(equals + 1)..].TrimStart(_blanks);
            options.Add(new(new(section, content[..equals].TrimEnd(_blanks), value), number, column));
        }

        return new(options.ToImmutable(), remarks.ToImmutable());
    }

    /// <summary>Converts the other line ends that systemd knows, CRLF and CR, to newlines.</summary>
    public static string WithNewlines(string text) => text.Replace("\r\n", "\n", StringComparison.Ordinal).Replace('\r', '\n');

    /// <summary>Returns the joined lines without comments, each with the number of its first line.</summary>
    private static IEnumerable<(string Line, int Number)> JoinLines(string text)
    {
        var joined = new StringBuilder();
        int number = 0;
        int start = 0;
        foreach (string line in WithNewlines(text).Split('\n'))
        {
            number++;
            if (line.AsSpan().TrimStart(_blanks) is ['#' or ';', ..])
            {
                continue;
            }

            start = joined.Length == 0 ? number : start;
            bool isContinued = EndsInBackslash(line);
            joined.Append(isContinued ? line.AsSpan(0, line.Length - 1) : line);
            if (isContinued)
            {
                joined.Append(' ');
                continue;
            }

            yield return (joined.ToString(), start);
            joined.Clear();
        }

        if (joined.Length > 0)
        {
            yield return (joined.ToString(), start);
        }
    }

    /// <summary>True if the line ends with a backslash that is not itself escaped.</summary>
    public static bool EndsInBackslash(string line) => (line.Length - line.AsSpan().TrimEnd('\\').Length) % 2 == 1;
}
