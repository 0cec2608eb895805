using System.Text.RegularExpressions;

namespace Coreutil.Units.Files;

/// <summary>
/// Reads a unit file that a person has saved, for fleet. The hash depends on every habit of <see cref="UnitFileParser"/>, so a text that
/// it accepts is stored as it reads it. Where that differs from what the file seems to say, there is a remark.
/// </summary>
public static partial class TypedUnitFile
{
    /// <summary>The limit of a unit file in bytes. No request to fleetd can be larger.</summary>
    public const int Largest = 16 << 20;

    private const string BlankAfterBackslash =
        "a blank follows the backslash, which continues a line only as its last character: remove the blank";

    private const string CommentedLine =
        "fleet drops this line, because the comment above ends with a backslash: remove the backslash, or begin this line with #";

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
        if (result is UnitFileResult.Refused { Failure: var failure } && FindBlanksAfterBackslash(clean).Contains(failure.Line - 1))
        {
            return new UnitFileResult.Refused(failure with { Advice = $"in line {failure.Line - 1} {BlankAfterBackslash}" });
        }

        return result;
    }

    /// <summary>Returns the text as its author means it: with newlines, and without blanks after a backslash. All lines stay.</summary>
    public static string Tidy(string text) => BackslashAndBlanks().Replace(UnitFileReader.WithNewlines(text), "\\");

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

        if (text.Contains('\r', StringComparison.Ordinal) && FindFirstChange(text, meant) is { } changed)
        {
            yield return new(changed, 1, "fleet misreads this setting because of the file's line ends: save the file with LF");
        }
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
