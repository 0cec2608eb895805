using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Coreutil.Yaml;

/// <summary>Parses by the rules of YAML 1.2, with YamlDotNet.</summary>
internal static class StrictParser
{
    /// <exception cref="YamlSyntaxException">The text breaks these rules.</exception>
    public static IEnumerable<YamlEvent> Read(string text)
    {
        var scanner = new Scanner(new StringReader(text));
        var parser = new Parser(scanner);
        while (Next(parser, scanner) is { } current)
        {
            yield return Convert(current);
        }
    }

    private static ParsingEvent? Next(Parser parser, Scanner scanner)
    {
        try
        {
            return parser.MoveNext() ? parser.Current : null;
        }
        catch (YamlException unplaced) when (unplaced.End == Mark.Empty)
        {
            var place = PlaceOf(scanner.CurrentPosition);
            throw new YamlSyntaxException(place, place, unplaced.Message, unplaced);
        }
        catch (YamlException malformed)
        {
            throw new YamlSyntaxException(PlaceOf(malformed.Start), PlaceOf(malformed.End), malformed.Message, malformed);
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
        string? anchor = current is NodeEvent { Anchor.IsEmpty: false } named ? named.Anchor.Value : null;
        return current switch
        {
            Scalar scalar => new(YamlEventKind.Scalar, place, anchor, ToNode(scalar, place)),
            AnchorAlias alias => new(YamlEventKind.Alias, place, alias.Value.Value),
            SequenceStart => new(YamlEventKind.SequenceStart, place, anchor),
            MappingStart => new(YamlEventKind.MappingStart, place, anchor),
            SequenceEnd or MappingEnd => new(YamlEventKind.CollectionEnd, place),
            DocumentEnd => new(YamlEventKind.DocumentEnd, place),
            _ => new(YamlEventKind.Frame, place),
        };
    }

    private static YamlNode.Scalar ToNode(Scalar scalar, YamlPlace place) =>
        new(place, scalar.Value, scalar.Style == ScalarStyle.Plain, scalar.Tag.IsEmpty ? null : scalar.Tag.Value)
        {
            SpansLines = scalar.End.Line > scalar.Start.Line,
        };

    private static YamlPlace PlaceOf(Mark mark) => new((int)mark.Line, (int)mark.Column);
}
