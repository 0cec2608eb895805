using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Regexps;

/// <summary>
/// A regular expression with the syntax and the results of Go's regexp package. The framework's expressions cannot stand in for it, because
/// they read UTF-16, and differ in classes, anchors and empty matches. All texts are byte strings (<see cref="GoText"/>). An instance is
/// for one thread.
/// </summary>
internal sealed class GoRegexp
{
    private readonly ImmutableArray<string> _groupNames;
    private readonly RegexpMatcher _matcher;
    private readonly Action<long> _charge;

    /// <param name="pattern">The expression.</param>
    /// <param name="charge">Receives the steps that are done. It throws to end the work.</param>
    /// <exception cref="FunctionException">The expression is invalid.</exception>
    public GoRegexp(string pattern, Action<long> charge)
    {
        if (pattern.Length > RegexpCompiler.MostNodes)
        {
            throw RegexpCompiler.TooLarge();
        }

        (var root, _groupNames) = RegexpParser.Parse(pattern);
        var (states, first) = RegexpCompiler.Compile(root);
        charge(pattern.Length + states.Length);
        _matcher = new RegexpMatcher(states, first, _groupNames.Length, charge);
        _charge = charge;
    }

    public string? Find(string text) => _matcher.Search(text, 0) is [var start, var end, ..] ? text[start..end] : null;

    /// <summary>Replaces each match, except an empty one directly behind another match.</summary>
    public string ReplaceAll(string text, string replacement)
    {
        var result = new StringBuilder();
        int previousEnd = 0;
        int position = 0;
        while (_matcher.Search(text, position) is [var start, var end, ..] match)
        {
            result.Append(text, previousEnd, start - previousEnd);
            if (end > previousEnd || start == 0)
            {
                Expand(result, replacement, text, match);
            }

            previousEnd = end;
            GoText.RuneAt(text, position, out int width);
            position = Math.Max(end, position + width);
        }

        return result.Append(text, previousEnd, text.Length - previousEnd).ToString();
    }

    /// <summary>Appends the replacement, in which <c>$name</c> and <c>${name}</c> are groups, and <c>$$</c> is a dollar sign.</summary>
    private void Expand(StringBuilder result, ReadOnlySpan<char> replacement, string text, int[] match)
    {
        _charge(replacement.Length);
        while (!replacement.IsEmpty)
        {
            if (TryTakeName(ref replacement) is { } name)
            {
                result.Append(Captured(name, text, match));
            }
            else
            {
                result.Append(replacement[0]);
                replacement = replacement[(replacement is ['$', '$', ..] ? 2 : 1)..];
            }

            Limits.CheckText(result.Length);
        }
    }

    /// <summary>A name is as long as possible, so <c>$1x</c> is the group "1x". Without a name the dollar sign is a literal.</summary>
    private static string? TryTakeName(ref ReadOnlySpan<char> replacement)
    {
        if (replacement is not ['$', var second, ..])
        {
            return null;
        }

        bool hasBraces = second == '{';
        int start = hasBraces ? 2 : 1;
        int end = start;
        while (end < replacement.Length && IsPartOfName(GoText.RuneAt(replacement[end..], out int width)))
        {
            end += width;
        }

        if (end == start || (hasBraces && replacement[end..] is not ['}', ..]))
        {
            return null;
        }

        string name = replacement[start..end].ToString();
        replacement = replacement[(hasBraces ? end + 1 : end)..];
        return name;
    }

    private static bool IsPartOfName(Rune rune) => rune.Value == '_' || Rune.IsLetterOrDigit(rune);

    /// <summary>Returns the first group with this number or name that has matched. Without one the text is empty.</summary>
    private ReadOnlySpan<char> Captured(string name, string text, int[] match)
    {
        _charge(_groupNames.Length);
        bool isNumber = int.TryParse(name, CultureInfo.InvariantCulture, out int number) && name is not ['0', _, ..];
        for (int group = 0; group < _groupNames.Length; group++)
        {
            bool isMeant = isNumber ? group == number : _groupNames[group] == name;
            if (isMeant && match[2 * group] >= 0)
            {
                return text.AsSpan(match[2 * group]..match[(2 * group) + 1]);
            }
        }

        return [];
    }
}
