using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Units.Files;

/// <summary>
/// Reads a unit file that a person has saved, for fleet. The hash depends on every habit of <see cref="UnitFileParser"/>, so a text that
/// it accepts is stored as it reads it. Where that differs from what the file seems to say, there is a remark.
/// </summary>
public static partial class TypedUnitFile
{
    /// <summary>The limit of a unit file in bytes. No request to fleetd can be larger.</summary>
    public const int Largest = 16 << 20;

    private const int MostLines = 4_000_000;

    /// <summary>systemd has the same limit.</summary>
    private const int LongestLine = 1 << 20;

    private const string BlankAfterBackslash =
        "a blank follows the backslash, which continues a line only as its last character: remove the blank";

    private const string CommentedLine =
        "fleet drops this line, because the comment above ends with a backslash: remove the backslash, or begin this line with #";

    /// <summary>Reads a file, and refuses it before any parser takes memory for each of its lines.</summary>
    /// <exception cref="IOException">The file cannot be read, or is past a limit.</exception>
    public static TextFile Read(string path)
    {
        var file = TextFile.Read(path, Largest);
        var rest = file.WithOwnLineEnds.AsSpan();
        for (int line = 1; !rest.IsEmpty; line++)
        {
            if (line > MostLines)
            {
                throw new IOException($"{path} has more than the limit of {MostLines} lines");
            }

            int length = rest.IndexOfAny('\r', '\n') is >= 0 and var end ? end : rest.Length;
            if (length > LongestLine)
            {
                throw new IOException($"{path}:{line}: this line is longer than the limit of {LongestLine} characters");
            }

            int endLength = rest[length..].StartsWith("\r\n") ? 2 : 1;
            rest = rest[Math.Min(length + endLength, rest.Length)..];
        }

        return file;
    }

    /// <summary>Parses a text with any line ends. They become newlines only if upstream fleet refuses the text as it is.</summary>
    public static UnitFileResult Parse(string text)
    {
        var result = UnitFileParser.Parse(text);
        if (result is UnitFileResult.Parsed)
        {
            return result;
        }

        string clean = UnitFileReader.WithNewlines(text);
        result = clean == text ? result : UnitFileParser.Parse(clean);
        if (result is UnitFileResult.Refused { Failure: var failure } && FindCauseAbove(clean, failure.Line) is { } advice)
        {
            return new UnitFileResult.Refused(failure with { Advice = advice });
        }

        return result;
    }

    /// <summary>Returns the text as its author means it: with newlines, without blanks after a backslash. All lines stay.</summary>
    /// <remarks>Further byte order marks go too, because fleet skips all before the first section.</remarks>
    public static string Tidy(string text) => BackslashAndBlanks().Replace(UnitFileReader.WithNewlines(text.TrimStart('\uFEFF')), "\\");

    /// <summary>Returns the lines that fleet drops or joins in another way than they seem to say.</summary>
    public static IEnumerable<ParseFailure> FindRemarks(string text)
    {
        foreach (int line in FindBlanksAfterBackslash(UnitFileReader.WithNewlines(text)))
        {
            yield return new(line, 1, BlankAfterBackslash);
        }

        if (UnitFileParser.Parse(Tidy(text)) is not UnitFileResult.Parsed meant)
        {
            yield break;
        }

        foreach (int line in meant.CommentedLines)
        {
            yield return new(line, 1, CommentedLine);
        }

        foreach (var swallowed in meant.File.Options.Zip(meant.Lines, FindSwallowed).OfType<ParseFailure>())
        {
            yield return swallowed;
        }

        if (text.Contains('\r', StringComparison.Ordinal) && FindFirstChange(text, meant) is { } changed)
        {
            yield return new(changed, 1, "fleet misreads this setting because of the file's line ends: save the file with LF");
        }
    }

    /// <summary>Returns why a line that was meant to continue a value stands alone, or null.</summary>
    private static string? FindCauseAbove(string text, int line)
    {
        if (FindBlanksAfterBackslash(text).Contains(line - 1))
        {
            return $"in line {line - 1} {BlankAfterBackslash}";
        }

        string[] above = [.. text.Split('\n').Take(line - 1)];
        int setting = Array.FindLastIndex(above, earlier => earlier.TrimStart() is not ['#' or ';', ..]);
        return setting >= 0 && setting < above.Length - 1 && above[setting].EndsWith('\\')
            ? $"for fleet the comment in line {setting + 2} ends the continued line: move the comment above the setting"
            : null;
    }

    /// <summary>Finds a setting or a section inside a continued value. An indented one is taken for an argument.</summary>
    private static ParseFailure? FindSwallowed(UnitOption option, int line)
    {
        string[] parts = option.Value.Split('\n');
        foreach (var (index, part) in parts.Index().Skip(1))
        {
            // For systemd an escaped backslash continues no line, and fleetctl keeps the two apart.
            if (KnownSettings.HasSection(option.Section) && !UnitFileReader.EndsInBackslash(parts[index - 1]))
            {
                continue;
            }

            bool isSetting = part.Split('=', 2) is [var name, _] && KnownSettings.HomeOf(name) is not null;
            bool isSection = part is ['[', .. var section, ']'] && (section == "X-Fleet" || KnownSettings.HasSection(section));
            if (isSetting || isSection)
            {
                string effect = $"the backslash above makes this line a part of {option.Name}=";
                return new(line + index, 1, $"{effect}: remove the backslash, or indent this line if you mean that");
            }
        }

        return null;
    }

    /// <summary>Returns the line of the first option that machines would get with other words than the author means.</summary>
    private static int? FindFirstChange(string text, UnitFileResult.Parsed meant)
    {
        // fleetd parses the normal form again, in which the lines that CRLF has kept apart are continued.
        if (Parse(text) is not UnitFileResult.Parsed sent
            || UnitFileParser.Parse(sent.File.Serialise()) is not UnitFileResult.Parsed stored)
        {
            return null;
        }

        var kept = stored.File.Options.Select(WithSingleBlanks).ToHashSet();
        return meant.File.Options.Zip(meant.Lines).Where(pair => !kept.Contains(WithSingleBlanks(pair.First)))
            .Select(pair => (int?)pair.Second).FirstOrDefault();
    }

    private static UnitOption WithSingleBlanks(UnitOption option) =>
        option with { Value = string.Join(' ', option.Value.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)) };

    private static IEnumerable<int> FindBlanksAfterBackslash(string text) => text.Split('\n').Index()
        .Where(line => BackslashAndBlanks().IsMatch(line.Item) && line.Item.TrimStart()[0] is not ('#' or ';'))
        .Select(line => line.Index + 1);

    [GeneratedRegex(@"\\[^\S\n]+$", RegexOptions.Multiline)]
    private static partial Regex BackslashAndBlanks();
}
