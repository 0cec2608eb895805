using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>
/// A line that ends with an escaped backslash is complete for systemd, but fleet's parser joins the next one to it. fleetd refuses such a
/// value, because it hides a setting. An empty line after it lets both read the same.
/// </summary>
internal static partial class EscapedLineEnds
{
    /// <summary>Adds these empty lines in the sections of systemd. Any other file stays as it is, and so does its hash.</summary>
    public static UnitFile Separate(UnitFile file)
    {
        string[] sections = [.. file.Options.GroupBy(option => option.Section, StringComparer.Ordinal).Select(TextOf)];
        string text = string.Join('\n', sections);
        return text != file.Serialise() && UnitFileParser.Parse(text) is UnitFileResult.Parsed parsed ? parsed.File : file;
    }

    private static string TextOf(IGrouping<string, UnitOption> section)
    {
        string text = new UnitFile([.. section]).Serialise();
        return KnownSettings.HasSection(section.Key) ? BeforeAnotherLine().Replace(text, "$0\n") : text;
    }

    [GeneratedRegex(@"(?<!\\)(?:\\\\)+\n(?=.)")]
    private static partial Regex BeforeAnotherLine();
}
