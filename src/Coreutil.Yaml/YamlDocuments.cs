using System.Collections.Immutable;
using SharpYaml;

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
    /// Reads a text by the rules of libyaml, of which both SharpYaml and the library of the upstream programs are ports. Unlike YAML 1.2,
    /// they accept any indentation inside quotes and brackets, and no <c>?</c> in a bare text inside brackets.
    /// </summary>
    /// <param name="mostValues">The most keys and values that the text may write out. Each takes about 100 bytes of memory.</param>
    public static YamlDocuments Parse(string text, int mostValues)
    {
        // The parser takes a zero character for the end of a value, and would drop what follows it.
        if (text.IndexOf('\0', StringComparison.Ordinal) is >= 0 and var zero)
        {
            const string Message = "this line has a zero byte, so the file is damaged or is not UTF-8: save it as UTF-8";
            return new([], new(SyntaxFault.PlaceAt(text, zero), Message));
        }

        // TreeBuilder limits the depth, because it also counts the values behind aliases.
        var parser = Parser.CreateParser(new StringReader(text), maxDepth: int.MaxValue);
        var builder = new TreeBuilder(mostValues);
        YamlFault? fault = null;
        try
        {
            while (parser.MoveNext() && parser.Current is { } next)
            {
                builder.Add(next);
            }
        }
        catch (YamlShapeException refused)
        {
            fault = new(refused.Place, refused.Message);
        }
        catch (YamlException malformed)
        {
            fault = SyntaxFault.Explain(text, malformed, builder);
        }
        catch (Exception unreadable) when (unreadable is InvalidOperationException or ArgumentException)
        {
            var place = YamlPlace.Of(builder.Last?.End ?? Mark.Empty);
            fault = new(place, "the text after this place is no YAML: check its brackets and escapes");
        }

        return new([.. builder.Documents], fault);
    }
}
