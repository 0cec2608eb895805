using YamlDotNet.Core;
using YamlDotNet.Core.Events;
using YamlDotNet.RepresentationModel;

namespace Coreutil.CloudInit;

/// <summary>Loads YAML. It first refuses the shapes on which the library would overflow its stack or never end.</summary>
internal static class SafeYaml
{
    private const int MostLevels = 64;

    /// <summary>Returns the first document, or null if there is none.</summary>
    /// <exception cref="YamlException">The text is malformed.</exception>
    public static YamlNode? Load(string text)
    {
        var parser = new Parser(new StringReader(text));
        try
        {
            CheckShape(parser);
        }
        catch (InvalidOperationException unclosed)
        {
            var place = parser.Current?.End ?? Mark.Empty;
            throw new YamlException(place, place, "the text after this place is no YAML: check its brackets", unclosed);
        }

        var stream = new YamlStream();
        stream.Load(new StringReader(text));
        return stream.Documents is [var document, ..] ? document.RootNode : null;
    }

    private static void CheckShape(Parser parser)
    {
        // Each open map has an entry that says whether a key comes next. A list has null.
        var open = new Stack<bool?>();
        while (parser.MoveNext() && parser.Current is { } current)
        {
            if (current is NodeEvent or AnchorAlias && open.TryPop(out bool? isKey))
            {
                open.Push(isKey == true && current is not Scalar ? throw new YamlException(current.Start, current.End, "a key must be a text") : !isKey);
            }

            if (current is MappingEnd or SequenceEnd)
            {
                open.Pop();
            }
            else if (current is MappingStart or SequenceStart)
            {
                open.Push(current is MappingStart ? true : null);
            }

            if (open.Count > MostLevels)
            {
                throw new YamlException(current.Start, current.End, $"the text has more than {MostLevels} levels");
            }
        }
    }
}
