using System.Text.RegularExpressions;

namespace Coreutil.Units.Files;

/// <summary>Names the values in a file of variables that stay as they are written, although they seem to ask for more.</summary>
/// <param name="note">Gets a line's number, and a text that shows no value.</param>
/// <param name="notesRepeats">A name that the file sets again gets a note too.</param>
internal sealed partial class VariableNotes(Action<int, string> note, bool notesRepeats)
{
    private const int MostNotes = 100;

    private readonly Dictionary<string, int> _earlierLines = new(StringComparer.Ordinal);
    private int _count;

    /// <param name="written">The value with its quotes and backslashes.</param>
    public void Check(int line, string name, ReadOnlySpan<char> written)
    {
        if (_count <= MostNotes && (Describe(written) ?? DescribeRepeat(name)) is { } what)
        {
            note(line, ++_count > MostNotes ? "and more such values from here on" : what);
        }

        _earlierLines[name] = line;
    }

    private string? DescribeRepeat(string name) => notesRepeats && _earlierLines.TryGetValue(name, out int earlier)
        ? $"{name} is set again, so its value in line {earlier} does not count: remove one of the two"
        : null;

    private string? Describe(ReadOnlySpan<char> written)
    {
        if (written is ['\'', ..])
        {
            return null;
        }

        if (written is ['“' or '‘' or '„', ..])
        {
            return "the curly quotes are a part of the value: write straight ones";
        }

        return Reference().Matches(written.ToString()).Any(IsMeantAsVariable)
            ? "the value names another variable, which is not filled in: write its value there, or put the text in single quotes"
            : null;
    }

    /// <summary>Many passwords and hashes have a dollar sign, so a name without braces counts only if the file has set it.</summary>
    private bool IsMeantAsVariable(Match reference) =>
        reference.Groups["braced"].Success || _earlierLines.ContainsKey(reference.Groups["name"].Value);

    [GeneratedRegex(@"(?<!\\)\$(?:(?<braced>\{[A-Za-z_]\w*[}:-])|(?<name>\w+))")]
    private static partial Regex Reference();
}
