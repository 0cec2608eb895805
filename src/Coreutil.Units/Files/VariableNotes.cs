using System.Text.RegularExpressions;

namespace Coreutil.Units.Files;

/// <summary>Names the values in a file of variables that stay as they are written, although they seem to ask for more.</summary>
/// <param name="note">Gets a line's number, and a text that shows no value.</param>
internal sealed partial class VariableNotes(Action<int, string> note)
{
    private const int MostNotes = 100;

    private readonly HashSet<string> _earlierNames = new(StringComparer.Ordinal);
    private int _count;

    /// <param name="written">The value with its quotes and backslashes.</param>
    public void Check(int line, string name, ReadOnlySpan<char> written)
    {
        if (_count <= MostNotes && Describe(written) is { } what)
        {
            note(line, ++_count > MostNotes ? "and more such values from here on" : what);
        }

        _earlierNames.Add(name);
    }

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
        reference.Groups["braced"].Success || _earlierNames.Contains(reference.Groups["name"].Value);

    [GeneratedRegex(@"(?<!\\)\$(?:(?<braced>\{[A-Za-z_]\w*[}:-])|(?<name>\w+))")]
    private static partial Regex Reference();
}
