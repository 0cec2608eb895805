using System.Collections.Immutable;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;
using Coreutil.Yaml;

namespace Coreutil.Confd.Backends;

/// <summary>The keys of a file, and warnings about what they lose of its text. Of two pairs for a key the later one counts.</summary>
internal sealed record FlatYaml(IReadOnlyList<KeyValuePair<string, string>> Pairs, ImmutableArray<string> Warnings);

/// <summary>
/// Flattens the first document of a YAML or JSON file to keys. Names are joined by slashes, and list items have their number as name. Plain
/// scalars follow YAML 1.1, as in upstream confd's library (<see cref="YamlScalar"/>).
/// </summary>
internal sealed class YamlKeys
{
    private const int MostValues = 10_000_000;
    private const int MostWarnings = 10;
    private const int MostNamedChanges = 100;

    private readonly string _file;
    private readonly bool _isForkForm;
    private readonly List<KeyValuePair<string, string>> _pairs = [];
    private readonly List<string> _warnings = [];
    private readonly HashSet<YamlPlace> _changed = [];
    private readonly List<string> _changes = [];
    private readonly long _mostCharactersOfKeys;
    private long _charactersOfKeys;

    private YamlKeys(string file, bool isForkForm, int textLength)
    {
        (_file, _isForkForm) = (file, isForkForm);

        // The limit grows with the file, so that the aliases of a small one are refused soon.
        _mostCharactersOfKeys = Math.Clamp(32L * textLength, 64 << 20, 512 << 20);
    }

    /// <param name="text">The whole file.</param>
    /// <param name="file">Its path, for messages.</param>
    /// <param name="isForkForm">See <see cref="ConfdSettings.IsForkForm"/>.</param>
    public static FlatYaml Read(string text, string file, bool isForkForm)
    {
        var reader = new YamlKeys(file, isForkForm, text.Length);
        reader.Read(YamlDocuments.Parse(text, MostValues));
        return new FlatYaml(reader._pairs, [.. reader._warnings, .. reader._changes]);
    }

    private void Read(YamlDocuments documents)
    {
        if (documents is { Roots: [], Fault: { } fault })
        {
            throw Error(fault.Place, fault.Message);
        }

        if (documents.Roots is [var root, ..] && !IsNull(root))
        {
            Flatten(root as YamlNode.Mapping ?? throw Error(root.Place, "the top level is no map of keys"), "/");
        }

        if (_changed.Count > MostNamedChanges)
        {
            _changes.Add($"{_file}: yaml: {_changed.Count - MostNamedChanges} more texts change in this way: put them in quotes");
        }

        // Upstream confd stops after the first document, so the others must not change its keys or fail the file.
        if ((documents.Roots.Skip(1).FirstOrDefault(later => !IsNull(later))?.Place ?? documents.Fault?.Place) is { } unread)
        {
            Warn(unread, "this is behind the first document, so its keys are not read: remove the --- or ... before it");
        }
    }

    private void Flatten(YamlNode node, string path)
    {
        _charactersOfKeys += path.Length;
        if (_charactersOfKeys > _mostCharactersOfKeys)
        {
            throw Error(node.Place, $"all keys together have more than {_mostCharactersOfKeys} characters");
        }

        WarnOfLostText(node, path);
        switch (node)
        {
            case YamlNode.Scalar scalar when TextOf(scalar) is { } value:
                _pairs.Add(new(path, value));
                WarnOfChangedText(scalar, value, "value", path);
                break;
            case YamlNode.Sequence sequence:
                for (int i = 0; i < sequence.Items.Count; i++)
                {
                    Flatten(sequence.Items[i], FormattableString.Invariant($"{path.TrimEnd('/')}/{i}"));
                }

                break;
            case YamlNode.Mapping map:
                foreach (var (name, child) in EntriesOf(map, path))
                {
                    Flatten(child, GoPath.Join("/", path, name));
                }

                break;
        }
    }

    private List<(string Name, YamlNode Value)> EntriesOf(YamlNode.Mapping map, string path)
    {
        var merged = new List<(string Name, YamlNode Value)>();
        var own = new List<(string Name, YamlNode Value)>();
        var earlier = new Dictionary<string, (int Line, YamlNode Value)>(StringComparer.Ordinal);
        foreach (var (key, value) in map.Entries)
        {
            string name = TextOf(key) ?? throw Error(key.Place, "a key is no plain text: put it in quotes");
            if (name == "<<")
            {
                merged.AddRange(MergedEntries(value, path));
                continue;
            }

            own.Add((name, value));
            WarnOfChangedText(key, name, "name", path, name);
            WarnOfInvisibleCharacters(key.Place, name);
            if (!earlier.TryAdd(name, (key.Place.Line, value)) && _warnings.Count < MostWarnings)
            {
                bool areValues = TextOf(value) is not null && TextOf(earlier[name].Value) is not null;
                string result = areValues ? "of two values for a key only the last counts" : "the keys of both are merged";
                Warn(key.Place, $"{GoQuote.Quote(name)} is also in line {earlier[name].Line}, and {result}");
            }
        }

        // The map's own entries have priority over merged ones.
        return [.. merged.Where(entry => !earlier.ContainsKey(entry.Name)), .. own];
    }

    /// <summary>A password may begin with ! or &amp;. The warning does not repeat it.</summary>
    private void WarnOfLostText(YamlNode node, string path)
    {
        if (node is not YamlNode.Scalar { IsPlain: true } scalar || _warnings.Count >= MostWarnings)
        {
            return;
        }

        if (scalar.Tag is ['!', ..] || (scalar.Tag is not null && scalar.Value.Length == 0 && IsNull(scalar)))
        {
            Warn(node.Place, $"the word with ! is a tag and no part of the value of {path}: put the value in quotes");
        }
        else if (scalar is { Anchor: not null, Value: "" })
        {
            Warn(node.Place, $"the word with & is an anchor, so {path} has no value: put the value in quotes");
        }
    }

    /// <summary>The warning does not repeat a value, because it may be a password. Who has written a tag knows of the type.</summary>
    private void WarnOfChangedText(YamlNode node, string text, string part, string path, string child = "")
    {
        bool isChanged = node is YamlNode.Scalar { Tag: null } scalar && scalar.Value != text;
        if (isChanged && _changed.Add(node.Place) && _changed.Count <= MostNamedChanges)
        {
            string change = text is "true" or "false" ? $"becomes {text}" : "is read as a number, which changes its text";
            _changes.Add(Describe(node.Place, $"the {part} of {GoPath.Join("/", path, child)} {change}: put it in quotes to keep it"));
        }
    }

    private void WarnOfInvisibleCharacters(YamlPlace place, string name)
    {
        bool hasMark = name.Contains('\uFEFF', StringComparison.Ordinal);
        if ((hasMark || name is ['\u00A0', ..]) && _warnings.Count < MostWarnings)
        {
            string advice = hasMark ? "a byte order mark: remove it" : "a no-break space: indent with plain spaces";
            Warn(place, $"the name {GoQuote.Quote(name)} contains {advice}");
        }
    }

    private IEnumerable<(string Name, YamlNode Value)> MergedEntries(YamlNode value, string path) => value switch
    {
        YamlNode.Mapping map => EntriesOf(map, path),
        YamlNode.Sequence several => several.Items.Reverse().SelectMany(item => MergedEntries(item, path)),
        _ => throw Error(value.Place, "map merge requires map or sequence of maps as the value"),
    };

    private bool IsNull(YamlNode node) => node is YamlNode.Scalar && TextOf(node) is null;

    private string? TextOf(YamlNode node) => node switch
    {
        YamlNode.Scalar { IsPlain: true, Tag: not "tag:yaml.org,2002:str" } plain => YamlScalar.Resolve(plain.Value, _isForkForm),
        YamlNode.Scalar text => text.Value,
        _ => null,
    };

    /// <summary>An alias leads to the same place again, which is named once.</summary>
    private void Warn(YamlPlace place, string message)
    {
        string warning = Describe(place, message);
        if (!_warnings.Contains(warning))
        {
            _warnings.Add(warning);
        }
    }

    private ConfdException Error(YamlPlace place, string message) => new(Describe(place, message));

    private string Describe(YamlPlace place, string message) => $"{_file}: yaml: line {place.Line}: {message}";
}
