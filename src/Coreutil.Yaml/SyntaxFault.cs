using System.Text.RegularExpressions;
using SharpYaml;
using SharpYaml.Events;

namespace Coreutil.Yaml;

/// <summary>Finds the likely mistake in a text that the parser refuses, because its messages tell only what it expected.</summary>
internal static partial class SyntaxFault
{
    /// <param name="read">What was read before the error.</param>
    public static YamlFault Explain(string text, YamlException error, TreeBuilder read)
    {
        var fault = FindCause(text, error, read);

        // A text that was copied from a web page can have this character, which looks like a blank and is none for YAML.
        int foreign = text.IndexOf('\u00A0', StringComparison.Ordinal);
        int line = PlaceAt(text, Math.Max(foreign, 0)).Line;
        return foreign >= 0 && line <= fault.Place.Line
            ? fault with { Message = $"{fault.Message.TrimEnd('.')}. Line {line} has a no-break space (U+00A0), which is no blank" }
            : fault;
    }

    public static YamlPlace PlaceAt(string text, int index)
    {
        var before = text.AsSpan(0, index);
        return new(before.Count('\n') + 1, index - before.LastIndexOf('\n'));
    }

    private static YamlFault FindCause(string text, YamlException error, TreeBuilder read)
    {
        var place = YamlPlace.Of(error.Start);
        char first = text.ElementAtOrDefault(error.Start.Index);

        // The messages begin with "(START) - (END): ".
        string message = error.Message.Split("): ", 2)[^1];
        if (error is SyntaxErrorException && text.ElementAtOrDefault(error.End.Index) == '\t' && IsIndentation(text, error.End))
        {
            return new(YamlPlace.Of(error.End), "this line is indented with a tab, which YAML forbids: use spaces");
        }

        if (error is SyntaxErrorException && first is '*' or '&' && message.Contains("anchor", StringComparison.Ordinal))
        {
            return new(place, $"an anchor has only ASCII letters, digits, - and _: rename it, or put a text with {first} in quotes");
        }

        if (read.Last is DocumentEnd { IsImplicit: false })
        {
            return new(place, "this line follows the end of the document: remove the line \"...\" above");
        }

        if (message.Contains("expected ':'", StringComparison.Ordinal))
        {
            // The parser notices this only at the next key.
            var gap = BlanksAndComments().Match(text, Math.Min(read.Last?.End.Index ?? 0, text.Length));
            var key = PlaceAt(text, gap.Index + gap.Length);
            return new(key, "this line has no key: write a colon and a blank after the key, or indent the line further");
        }

        if (read.Last is Scalar { Style: ScalarStyle.SingleQuoted or ScalarStyle.DoubleQuoted } quoted
            && quoted.Start.Line < quoted.End.Line && quoted.End.Line == error.Start.Line)
        {
            return new(place, $"{message} If this line is right, look at line {quoted.Start.Line + 1}: its quote may not be closed");
        }

        return read.OpenBracket switch
        {
            { Line: var line } when line < place.Line && first != '?' =>
                new(place, $"{message} If this line is right, look at line {line}: its bracket may not be closed"),
            not null when first is '?' or ':' => new(place, $"inside brackets, put a text with this '{first}' in quotes"),
            _ => new(place, message),
        };
    }

    /// <summary>The dashes of a list count as indentation.</summary>
    private static bool IsIndentation(string text, Mark mark) => text.AsSpan(0, mark.Index).TrimEnd(" \t-") is [] or [.., '\n'];

    [GeneratedRegex(@"\G(?>\s|#.*)*")]
    private static partial Regex BlanksAndComments();
}
