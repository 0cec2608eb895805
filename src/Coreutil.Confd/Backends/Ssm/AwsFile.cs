using Coreutil.Confd.Settings;
using Coreutil.Core.Files;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>A line NAME = VALUE. Messages give only its place, because even its name may be a piece of a secret.</summary>
/// <param name="Parent">The setting below which it is indented, as in the block of s3.</param>
internal sealed record AwsSetting(string Name, string Value, string Place, AwsSetting? Parent);

/// <param name="Header">The text between the brackets.</param>
internal sealed record AwsSection(string Header, string Place, List<AwsSetting> Settings);

/// <summary>Reads credentials and config with the syntax of AWS's command line. The SDK's reader drops lines in silence.</summary>
internal static class AwsFile
{
    /// <summary>A missing file has no sections.</summary>
    /// <exception cref="ConfdException">The file is unreadable or malformed.</exception>
    public static List<AwsSection> Read(string file)
    {
        try
        {
            return File.Exists(file) ? Parse(TextFile.Read(file).Lines, file) : [];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"ssm: cannot read {file}: {unreadable.Reason()}", unreadable);
        }
    }

    private static List<AwsSection> Parse(string[] lines, string file)
    {
        var sections = new List<AwsSection>();
        AwsSetting? outer = null;
        int outerIndent = 0;
        foreach (var (index, line) in lines.Index())
        {
            var (text, place) = (line.Trim(), $"{file}:{index + 1}");
            if (IsBlankOrComment(text))
            {
                continue;
            }

            if (text.StartsWith('['))
            {
                sections.Add(new(ParseHeader(text, place), place, []));
                outer = null;
                continue;
            }

            if (sections.Count == 0)
            {
                throw new ConfdException($"ssm: {place}: this line belongs to no profile: begin the file with a header such as [default]");
            }

            int indent = line.Length - line.TrimStart().Length;
            var setting = ParseSetting(text, place, indent > outerIndent ? outer : null);
            sections[^1].Settings.Add(setting);
            if (setting.Parent is null)
            {
                (outer, outerIndent) = (setting, indent);
            }
        }

        return sections;
    }

    private static bool IsBlankOrComment(string text) => text.TrimStart() is [] or ['#' or ';', ..];

    private static string ParseHeader(string text, string place) =>
        text[1..].Split(']', 2) is [var header, var rest] && IsBlankOrComment(rest) ? header.Trim() : throw Malformed(place);

    private static AwsSetting ParseSetting(string text, string place, AwsSetting? parent) =>
        text.Split(['=', ':'], 2, StringSplitOptions.TrimEntries) is [{ Length: > 0 } name, var value]
            ? new(name.ToLowerInvariant(), value, place, parent)
            : throw Malformed(place);

    private static ConfdException Malformed(string place) =>
        new($"ssm: {place}: this line is none of [PROFILE], NAME = VALUE and # COMMENT: correct it");
}
