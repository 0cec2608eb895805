namespace Coreutil.Core.CommandLine;

/// <summary>Writes a word so that a shell passes it on unchanged, in a line that ssh runs or that a user pastes.</summary>
public static class ShellWord
{
    public static string Quote(string word) => $"'{word.Replace("'", "'\\''", StringComparison.Ordinal)}'";

    public static string QuoteIfNeeded(string word) => word.Length > 0 && word.All(IsPlain) ? word : Quote(word);

    public static string Join(IEnumerable<string> words) => string.Join(' ', words.Select(QuoteIfNeeded));

    /// <summary>Returns the fixed words of a command as they are, and its arguments with the quotes they need. Null is left out.</summary>
    public static string Line(string command, IEnumerable<string?> arguments) => $"{command} {Join(arguments.OfType<string>())}".TrimEnd();

    /// <summary>Marks a command in the middle of a sentence, with a kind of quotes that it does not use itself.</summary>
    public static string InSentence(string line) => line.Contains('\'', StringComparison.Ordinal) ? $"\"{line}\"" : $"'{line}'";

    /// <summary>Uses the double quotes of upstream fleetctl where they are safe. A shell would replace $ and ` between them.</summary>
    public static string QuoteLikeUpstream(string word) =>
        word.All(letter => IsPlain(letter) || letter == ' ') ? $"\"{word}\"" : Quote(word);

    private static bool IsPlain(char letter) => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.' or '/' or ':' or '@';
}
