namespace Coreutil.Yaml;

/// <summary>Builds documents from the events of a parser. Its limits let a caller walk each tree by recursion, in bounded time.</summary>
/// <param name="mostValues">The most keys and values that the text may write out.</param>
internal sealed class TreeBuilder(int mostValues)
{
    private readonly Dictionary<string, YamlNode> _anchors = new(StringComparer.Ordinal);
    private readonly Stack<(YamlEvent Start, List<YamlNode> Children)> _open = new();
    private YamlNode? _root;
    private int _written;
    private long _visited;

    /// <summary>The documents that are complete.</summary>
    public List<YamlNode> Documents { get; } = [];

    /// <exception cref="YamlShapeException">The values are past a limit, or an alias has no anchor.</exception>
    public void Add(YamlEvent next)
    {
        switch (next)
        {
            case { Scalar: { } scalar }:
                scalar.Anchor = next.Anchor;
                Attach(scalar, next.Anchor);
                break;
            case { Kind: YamlEventKind.Alias, Anchor: { } name }:
                Attach(_anchors.GetValueOrDefault(name) ?? new YamlNode.EarlyAlias(next.Place, name), anchor: null);
                break;
            case { Kind: YamlEventKind.SequenceStart or YamlEventKind.MappingStart }:
                CheckDepth(_open.Count + 1, next.Place);
                _open.Push((next, []));
                break;
            case { Kind: YamlEventKind.CollectionEnd }:
                Close();
                break;
            case { Kind: YamlEventKind.DocumentEnd } when _root is not null:
                Documents.Add(Resolve(_root, depth: 1));
                _root = null;
                _anchors.Clear();
                break;
        }
    }

    private void Close()
    {
        var (start, children) = _open.Pop();
        YamlNode collection = start.Kind == YamlEventKind.SequenceStart
            ? new YamlNode.Sequence(start.Place, [.. children])
            : new YamlNode.Mapping(start.Place, [.. children]);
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
