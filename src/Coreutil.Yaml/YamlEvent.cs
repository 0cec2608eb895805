namespace Coreutil.Yaml;

internal enum YamlEventKind
{
    /// <summary>The start or end of the stream, or the start of a document. It says nothing about the values.</summary>
    Frame,
    Scalar,
    Alias,
    SequenceStart,
    MappingStart,
    CollectionEnd,
    DocumentEnd,
}

/// <summary>What a parser has read next, in the same form for both parsers.</summary>
/// <param name="Anchor">The name that the value gets, or that an alias refers to.</param>
internal readonly record struct YamlEvent(YamlEventKind Kind, YamlPlace Place, string? Anchor = null, YamlNode.Scalar? Scalar = null);

/// <summary>A parser cannot go on.</summary>
/// <param name="start">Where the value begins that the parser was reading.</param>
/// <param name="stop">How far the parser has come.</param>
internal sealed class YamlSyntaxException(YamlPlace start, YamlPlace stop, string message, Exception inner) : Exception(message, inner)
{
    public const string Unreadable = "the text after this place is no YAML: check its brackets and escapes";

    public YamlPlace Start => start;

    public YamlPlace Stop => stop;
}

/// <summary>The syntax is right, but the values are past a limit or an alias has no anchor. Another parser would find the same.</summary>
internal sealed class YamlShapeException(YamlPlace place, string message) : Exception(message)
{
    public YamlPlace Place => place;
}
