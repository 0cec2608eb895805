using System.Collections.Immutable;

namespace Coreutil.Yaml;

/// <summary>Why a text was not read to its end.</summary>
public sealed record YamlFault(YamlPlace Place, string Message);

/// <summary>The documents of a YAML or JSON text.</summary>
/// <param name="Roots">The documents that are complete. A text with only comments has none.</param>
/// <param name="Fault">Null if the whole text was read. Otherwise it concerns the document that follows <paramref name="Roots"/>.</param>
public sealed record YamlDocuments(ImmutableArray<YamlNode> Roots, YamlFault? Fault)
{
    /// <summary>The deepest nesting, with the values behind aliases.</summary>
    public const int MostLevels = 200;

    public const int MostRepeatedValues = 1_000_000;

    /// <summary>
    /// Reads a text by the rules of YAML 1.2 or, if it breaks these, by the rules of the upstream programs. Neither includes the other:
    /// only YAML 1.2 has <c>?</c> in a URL inside brackets, and only upstream takes a quoted text that is wrapped without indentation.
    /// </summary>
    /// <param name="mostValues">The most keys and values that the text may write out. Each takes about 100 bytes of memory.</param>
    public static YamlDocuments Parse(string text, int mostValues)
    {
        // Both parsers take a zero character for the end of a value, and would drop what follows it.
        if (text.IndexOf('\0', StringComparison.Ordinal) is >= 0 and var zero)
        {
            var before = text.AsSpan(0, zero);
            var place = new YamlPlace(before.Count('\n') + 1, zero - before.LastIndexOf('\n'));
            return new([], new(place, "this line has a zero byte, so the file is damaged or is no text"));
        }

        var (strict, strictError) = Build(StrictParser.Read(text), mostValues);
        if (strictError is null)
        {
            return strict;
        }

        var (lenient, lenientError) = Build(LenientParser.Read(text), mostValues);
        if (lenientError is null)
        {
            return lenient;
        }

        var longer = lenient.Roots.Length > strict.Roots.Length ? lenient : strict;
        return longer with { Fault = SyntaxFault.Explain(text, strictError, lenientError) };
    }

    private static (YamlDocuments Documents, YamlSyntaxException? Error) Build(IEnumerable<YamlEvent> events, int mostValues)
    {
        var builder = new TreeBuilder(mostValues);
        try
        {
            foreach (var next in events)
            {
                builder.Add(next);
            }

            return (new([.. builder.Documents], Fault: null), null);
        }
        catch (YamlShapeException refused)
        {
            return (new([.. builder.Documents], new(refused.Place, refused.Message)), null);
        }
        catch (YamlSyntaxException malformed)
        {
            return (new([.. builder.Documents], Fault: null), malformed);
        }
    }
}
