using SharpYaml;

namespace Coreutil.Yaml;

/// <summary>A place in a text. Lines and columns count from 1.</summary>
public readonly record struct YamlPlace(int Line, int Column)
{
    internal static YamlPlace Of(Mark mark) => new(mark.Line + 1, mark.Column + 1);
}

/// <summary>A value of a YAML document. An alias is the same object as its anchor, so it has the place of the anchor.</summary>
public abstract class YamlNode
{
    private YamlNode(YamlPlace place) => Place = place;

    public YamlPlace Place { get; }

    public bool IsNull => this is Scalar { IsPlain: true, Value: "" or "~" or "null" or "Null" or "NULL" };

    /// <summary>The items of a sequence, or the keys and values of a mapping in turn.</summary>
    internal virtual YamlNode[] Children => [];

    public sealed class Scalar(YamlPlace place, string value, bool isPlain, string? tag) : YamlNode(place)
    {
        public string Value => value;

        /// <summary>True without quotes and outside a block. Only such a text can mean null, a number or a truth value.</summary>
        public bool IsPlain => isPlain;

        /// <summary>The tag in its long form, such as <c>tag:yaml.org,2002:binary</c>. Null if none is written.</summary>
        public string? Tag => tag;

        /// <summary>True if it ends in a later line than it begins in.</summary>
        public bool SpansLines { get; init; }

        /// <summary>The name that <c>&amp;name</c> gives to the value. Null if none is written.</summary>
        public string? Anchor { get; init; }
    }

    public sealed class Sequence(YamlPlace place, YamlNode[] items) : YamlNode(place)
    {
        public IReadOnlyList<YamlNode> Items => items;

        internal override YamlNode[] Children => items;
    }

    public sealed class Mapping(YamlPlace place, YamlNode[] keysAndValues) : YamlNode(place)
    {
        /// <summary>The entries as written, with repeated keys and merge keys, because each program has its own rules for them.</summary>
        public IEnumerable<(YamlNode Key, YamlNode Value)> Entries => keysAndValues.Chunk(2).Select(pair => (pair[0], pair[1]));

        internal override YamlNode[] Children => keysAndValues;
    }

    /// <summary>An alias whose anchor has not been read yet. No finished document contains one.</summary>
    internal sealed class EarlyAlias(YamlPlace place, string anchor) : YamlNode(place)
    {
        public string Anchor => anchor;
    }
}
