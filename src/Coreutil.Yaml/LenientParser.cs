using SharpYaml;
using SharpYaml.Events;

namespace Coreutil.Yaml;

/// <summary>
/// Parses by the rules of libyaml, with SharpYaml. Go's YAML library, which the upstream programs use, is a port of libyaml too. It accepts
/// any indentation inside quotes and brackets, <c>\'</c> inside double quotes, and a comment directly after a quote.
/// </summary>
internal static class LenientParser
{
    /// <exception cref="YamlSyntaxException">The text breaks these rules.</exception>
    public static IEnumerable<YamlEvent> Read(string text)
    {
        // TreeBuilder limits the depth, with the same message for both parsers.
        var parser = Parser.CreateParser(new StringReader(text), maxDepth: int.MaxValue);
        while (Next(parser) is { } current)
        {
            yield return Convert(current);
        }
    }

    private static ParsingEvent? Next(IParser parser)
    {
        try
        {
            return parser.MoveNext() ? parser.Current : null;
        }
        catch (YamlException malformed)
        {
            throw new YamlSyntaxException(PlaceOf(malformed.Start), PlaceOf(malformed.End), WithoutPlace(malformed.Message), malformed);
        }
        catch (Exception unreadable) when (unreadable is InvalidOperationException or ArgumentException)
        {
            var place = PlaceOf(parser.Current?.End ?? Mark.Empty);
            throw new YamlSyntaxException(place, place, YamlSyntaxException.Unreadable, unreadable);
        }
    }

    private static YamlEvent Convert(ParsingEvent current)
    {
        var place = PlaceOf(current.Start);
        string? anchor = (current as NodeEvent)?.Anchor;
        return current switch
        {
            Scalar scalar => new(YamlEventKind.Scalar, place, anchor, ToNode(scalar, place)),
            AnchorAlias alias => new(YamlEventKind.Alias, place, alias.Value),
            SequenceStart => new(YamlEventKind.SequenceStart, place, anchor),
            MappingStart => new(YamlEventKind.MappingStart, place, anchor),
            SequenceEnd or MappingEnd => new(YamlEventKind.CollectionEnd, place),
            DocumentEnd => new(YamlEventKind.DocumentEnd, place),
            _ => new(YamlEventKind.Frame, place),
        };
    }

    private static YamlNode.Scalar ToNode(Scalar scalar, YamlPlace place)
    {
        // SharpYaml adds a zero character to a block whose last line has no newline. A block has no escapes, so it has no other zero.
        bool isBlock = scalar.Style is ScalarStyle.Literal or ScalarStyle.Folded;
        string value = isBlock ? scalar.Value.TrimEnd('\0') : scalar.Value;
        return new(place, value, scalar.Style == ScalarStyle.Plain, string.IsNullOrEmpty(scalar.Tag) ? null : scalar.Tag)
        {
            SpansLines = scalar.End.Line > scalar.Start.Line,
        };
    }

    /// <summary>The messages begin with <c>(START) - (END): </c>.</summary>
    private static string WithoutPlace(string message) => message.Split("): ", 2)[^1];

    private static YamlPlace PlaceOf(Mark mark) => new(mark.Line + 1, mark.Column + 1);
}
