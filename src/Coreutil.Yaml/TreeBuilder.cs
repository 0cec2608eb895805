using SharpYaml;
using SharpYaml.Events;

namespace Coreutil.Yaml;

/// <summary>Builds documents from the events of a parser. Its limits let a caller walk each tree by recursion, in bounded time.</summary>
/// <param name="mostValues">The most keys and values that the text may write out.</param>
internal sealed class TreeBuilder(int mostValues)
{
    private readonly Dictionary<string, YamlNode> _anchors = new(StringComparer.Ordinal);
    private readonly Stack<(NodeEvent Start, List<YamlNode> Children)> _open = new();
    private YamlNode? _root;
    private int _written;
    private long _visited;

    /// <summary>The documents that are complete.</summary>
    public List<YamlNode> Documents { get; } = [];

    public ParsingEvent? Last { get; private set; }

    /// <summary>Where the innermost collection begins, if it is in brackets.</summary>
    public YamlPlace? OpenBracket =>
        _open.TryPeek(out var open) && open.Start is SequenceStart { Style: YamlStyle.Flow } or MappingStart { Style: YamlStyle.Flow }
            ? YamlPlace.Of(open.Start.Start)
            : null;

    /// <exception cref="YamlShapeException">The values are past a limit, or an alias has no anchor.</exception>
    public void Add(ParsingEvent next)
    {
        Last = next;
        var place = YamlPlace.Of(next.Start);
        switch (next)
        {
            case Scalar scalar:
                Attach(ToNode(scalar, place), scalar.Anchor);
                break;
            case AnchorAlias alias:
                Attach(_anchors.GetValueOrDefault(alias.Value) ?? new YamlNode.EarlyAlias(place, alias.Value), anchor: null);
                break;
            case NodeEvent collection:
                CheckDepth(_open.Count + 1, place);
                _open.Push((collection, []));
                break;
            case SequenceEnd or MappingEnd:
                Close();
                break;
            case DocumentEnd when _root is not null:
                Documents.Add(Resolve(_root, depth: 1));
                _root = null;
                _anchors.Clear();
                break;
        }
    }

    private static YamlNode.Scalar ToNode(Scalar scalar, YamlPlace place)
    {
        // SharpYaml adds a zero character to a block whose last line has no newline. A block has no escapes, so it has no other zero.
        bool isBlock = scalar.Style is ScalarStyle.Literal or ScalarStyle.Folded;
        string value = isBlock ? scalar.Value.TrimEnd('\0') : scalar.Value;
        return new(place, value, scalar.Style == ScalarStyle.Plain, string.IsNullOrEmpty(scalar.Tag) ? null : scalar.Tag)
        {
            SpansLines = scalar.End.Line > scalar.Start.Line,
            Anchor = scalar.Anchor,
        };
    }

    private void Close()
    {
        var (start, children) = _open.Pop();
        YamlNode collection = start is SequenceStart
            ? new YamlNode.Sequence(YamlPlace.Of(start.Start), [.. children])
            : new YamlNode.Mapping(YamlPlace.Of(start.Start), [.. children]);
        Attach(collection, start.Anchor);
    }

    private void Attach(YamlNode node, string? anchor)
    {
        if (++_written > mostValues)
        {
            throw new YamlShapeException(node.Place, $"the text has more than the limit of {mostValues} keys and values");
        }

        if (anchor is not null)
        {
            _anchors[anchor] = node;
        }

        if (_open.TryPeek(out var parent))
        {
            parent.Children.Add(node);
        }
        else
        {
            _root = node;
        }
    }

    /// <summary>
    /// Gives each early alias its value. The walk enters a value once for each of its aliases, as a caller does, so it also finds the
    /// aliases that repeat too much. An alias inside its own anchor ends at the limit of the depth.
    /// </summary>
    private YamlNode Resolve(YamlNode node, int depth)
    {
        if (node is YamlNode.EarlyAlias alias)
        {
            node = _anchors.GetValueOrDefault(alias.Anchor)
                ?? throw new YamlShapeException(alias.Place, $"unknown anchor '{alias.Anchor}' referenced: put a text with * in quotes");
        }

        CheckDepth(depth, node.Place);
        if (++_visited - _written > YamlDocuments.MostRepeatedValues)
        {
            throw new YamlShapeException(node.Place, $"aliases repeat more than {YamlDocuments.MostRepeatedValues} values");
        }

        var children = node.Children;
        for (int i = 0; i < children.Length; i++)
        {
            children[i] = Resolve(children[i], depth + 1);
        }

        return node;
    }

    private static void CheckDepth(int depth, YamlPlace place)
    {
        if (depth > YamlDocuments.MostLevels)
        {
            throw new YamlShapeException(place, $"the values are nested deeper than {YamlDocuments.MostLevels} levels");
        }
    }
}

/// <summary>The syntax is right, but the values are past a limit or an alias has no anchor.</summary>
internal sealed class YamlShapeException(YamlPlace place, string message) : Exception(message)
{
    public YamlPlace Place => place;
}
