using System.Globalization;
using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Jobs;

/// <summary>
/// Guesses what the author of a value in [X-Fleet] or fleet.conf has meant. The guess goes only into warnings, because a stored unit and
/// a working configuration must keep their meaning.
/// </summary>
internal static partial class TypedValue
{
    public const string CommentIsValue = "a comment needs a line of its own, and here it is a part of the value";

    private const string Quotes = "\"'`‘’‚“”„";

    /// <summary>Returns the text before a comment, or null if there is none. A # between double quotes begins no comment.</summary>
    public static string? BeforeComment(string value)
    {
        bool isQuoted = false;
        for (int i = 0; i < value.Length; i++)
        {
            isQuoted ^= value[i] == '"';
            bool isAfterWord = i > 0 && !char.IsWhiteSpace(value[i - 1]) && !(value[i - 1] == '"' && value[i] == '#');
            if (!isQuoted && !isAfterWord && (value[i] is '#' or ';' || value.AsSpan(i).StartsWith("// ")))
            {
                return value[..i].TrimEnd();
            }
        }

        return null;
    }

    public static bool HasQuotes(string value) => value.AsSpan().ContainsAny(Quotes);

    public static bool HasVariable(string value) => Variable().IsMatch(value);

    public static string WithoutQuotes(string value) =>
        string.Concat(value.Where(letter => !Quotes.Contains(letter) && !IsInvisible(letter)));

    /// <summary>Divides a list in any of the usual notations.</summary>
    public static string[] GuessWords(string value)
    {
        string bare = WithoutQuotes(value).Replace("\\\n", " ", StringComparison.Ordinal).Trim();
        bool isEnclosed = bare is ['[', .., ']'] or ['{', .., '}'] or ['(', .., ')'];
        return [.. Separator().Split(isEnclosed ? bare[1..^1] : bare).Where(word => word.Length > 0)];
    }

    /// <summary>Returns pairs as <c>key=value</c>, or none if the value is too far from a list of them.</summary>
    public static string[] GuessPairs(string value)
    {
        string assigned = (value.Contains('=', StringComparison.Ordinal) ? SpacedEquals() : SpacedColon()).Replace(value, "=");
        var pairs = new List<string>();
        foreach (string word in GuessWords(assigned))
        {
            // A word without a key is another value for the key before it.
            bool isValue = pairs.Count > 0 && !word.AsSpan().ContainsAny('=', ':');
            string pair = word.Contains('=', StringComparison.Ordinal) ? word : word.Replace(':', '=');
            pairs.Add(isValue ? $"{pairs[^1].Split('=')[0]}={word}" : pair);
        }

        return pairs.TrueForAll(IsPlainPair) ? [.. pairs] : [];
    }

    /// <summary>True for one key and one value without signs of a list, a pattern or a comparison. Inner blanks are allowed.</summary>
    public static bool IsPlainPair(string pair) => PlainPair().IsMatch(pair) && !HasQuotes(pair) && !pair.Any(IsInvisible);

    private static bool IsInvisible(char letter) => char.GetUnicodeCategory(letter) == UnicodeCategory.Format;

    [GeneratedRegex(@"\$[{A-Za-z_]")]
    private static partial Regex Variable();

    [GeneratedRegex(@"[\s,;|&]+")]
    private static partial Regex Separator();

    [GeneratedRegex(@"(?<!\s)\s*=+\s*|=+\s*")]
    private static partial Regex SpacedEquals();

    [GeneratedRegex(@"(?<!\s)\s*:\s*")]
    private static partial Regex SpacedColon();

    [GeneratedRegex(@"^[^\s=,;|&*?!<>~\[\]{}()\\]+=(?![!\[{(])[^\s=,;|*?\\]+( +[^\s=,;|*?\\]+)*\z")]
    private static partial Regex PlainPair();
}
