using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Yaml;

namespace Coreutil.CloudInit;

/// <summary>
/// The keys of one section of a cloud-config, by the rules of upstream's YAML library. That library assigns each entry in turn, also those
/// behind a merge key. So the last text counts, lists and sections are joined, and a key without a value clears what came before it.
/// </summary>
internal sealed class Section
{
    private const string BinaryTag = "tag:yaml.org,2002:binary";
    private const string MergeTag = "tag:yaml.org,2002:merge";
    private const int MostUnknownKeys = 50;

    private readonly Dictionary<string, (YamlPlace Place, YamlPlace LastPlace, List<YamlNode> Values)> _keys = new(StringComparer.Ordinal);

    /// <summary>The names that the reader has asked for. All others are unknown.</summary>
    private readonly List<string> _known = [];

    private readonly HashSet<Finding> _findings;
    private bool _lacksMergedKeys;

    private Section(YamlPlace place, HashSet<Finding> findings, SizeBudget budget) =>
        (Place, _findings, Budget) = (place, findings, budget);

    public YamlPlace Place { get; }

    public SizeBudget Budget { get; }

    /// <param name="findings">Receives the findings. It is a set, because an alias lets the same place be read several times.</param>
    public static T ReadRoot<T>(YamlNode root, HashSet<Finding> findings, SizeBudget budget, Func<Section, T> read)
    {
        var outer = new Section(root.Place, findings, budget);
        var maps = outer.OfKind<YamlNode.Mapping>(root.IsNull ? [] : [root], "cloud-config", "keys with values");
        return outer.Open(maps).ReadWith(read);
    }

    public static bool IsBinary(YamlNode.Scalar scalar) => scalar.Tag == BinaryTag;

    /// <summary>Returns null for a text that is no truth value of YAML 1.1.</summary>
    public static bool? ParseTruth(string text) => text.ToLowerInvariant() switch
    {
        "true" or "yes" or "on" or "y" => true,
        "false" or "no" or "off" or "n" => false,
        _ => null,
    };

    /// <summary>Returns the place of the last value of a key, or null if it has none.</summary>
    public YamlPlace? Find(string name) => Values(name) is [.., var last] ? last.Place : null;

    /// <summary>Returns the place of the last key with this name, or null.</summary>
    public YamlPlace? FindKey(string name) => _keys.TryGetValue(name, out var key) ? key.LastPlace : null;

    public YamlNode.Scalar? Scalar(string name)
    {
        if (OfKind<YamlNode.Scalar>(Values(name), name, "a text") is not [.., var last])
        {
            return null;
        }

        Budget.AddValue(last.Value, last.Place.Line);
        return last;
    }

    /// <summary>Returns an empty text if the key has no value.</summary>
    public string Text(string name) => Scalar(name) is { } scalar ? Decode(scalar) : "";

    /// <param name="refuse">Returns why a text is wrong, or null. A wrong text is reported and counts as absent.</param>
    public string Text(string name, Func<string, string?> refuse)
    {
        string text = Text(name);
        if (text.Length == 0 || refuse(text) is not { } refusal)
        {
            return text;
        }

        Fail(Find(name) ?? Place, refusal);
        return "";
    }

    public string Line(string name) => Text(name, text => text.AsSpan().ContainsAny('\n', '\r') ? $"\"{name}\" has several lines" : null);

    public string Choice(string name, params string[] choices) =>
        Text(name, text => choices.Contains(text) ? null : $"invalid value \"{text}\" for \"{name}\": use {string.Join(", ", choices)}");

    public bool IsTrue(string name)
    {
        if (Scalar(name) is not { } scalar)
        {
            return false;
        }

        bool? truth = ParseTruth(scalar.Value);
        if (truth is null)
        {
            Mistyped(scalar, name, "true or false");
        }

        return truth == true;
    }

    /// <param name="findWarning">Returns what is doubtful about a text, or null. Such a text is reported and still counts.</param>
    public List<string> Texts(string name, Func<string, string?>? findWarning = null)
    {
        var texts = new List<string>();
        var items = OfKind<YamlNode.Scalar>(Items(name), name, "a text");
        items.ForEach(item => LostText.WarnOfTag(this, item));
        foreach (var item in items.Where(item => item.Value.Length > 0 && !item.IsNull))
        {
            Budget.AddValue(item.Value, item.Place.Line);
            texts.Add(Decode(item));
            if (findWarning?.Invoke(texts[^1]) is { } warning)
            {
                Warn(item.Place, warning);
            }
        }

        return texts;
    }

    /// <summary>Reads the section below a key. Returns null if there is none.</summary>
    public T? Read<T>(string name, Func<Section, T> read)
        where T : class =>
        OfKind<YamlNode.Mapping>(Values(name), name, "keys with values") is [_, ..] maps ? Open(maps).ReadWith(read) : null;

    /// <summary>Reads each section of a list. Those for which <paramref name="read"/> returns null are left out.</summary>
    public List<T> ReadEach<T>(string name, Func<Section, T?> read)
        where T : class
    {
        var results = new List<T>();
        foreach (var item in Items(name))
        {
            if (item is not YamlNode.Mapping map)
            {
                Fail(item.Place, $"incorrect type for \"{name}\" (want keys with values)");
                continue;
            }

            // Without its merged keys a secret file could lack its permissions.
            var section = Open([map]);
            if (!section._lacksMergedKeys && section.ReadWith(read) is { } result)
            {
                results.Add(result);
            }
        }

        return results;
    }

    public void Warn(YamlPlace place, string message) => _findings.Add(new(place.Line, place.Column, IsError: false, message));

    public void Advise(YamlPlace place, string message) =>
        _findings.Add(new(place.Line, place.Column, IsError: false, message) { IsAdvice = true });

    public void Fail(YamlPlace place, string message) => _findings.Add(new(place.Line, place.Column, IsError: true, message));

    /// <summary>Reports why this section is left out.</summary>
    public T? LeaveOut<T>(string message)
        where T : class
    {
        Fail(Place, message);
        return null;
    }

    private T ReadWith<T>(Func<Section, T> read)
    {
        var result = read(this);
        string[] unknown = [.. _keys.Keys.Where(name => !_known.Contains(name))];
        foreach (string name in unknown.Take(MostUnknownKeys))
        {
            string hint = Spelling.Nearest(name, _known) is { } meant ? $", did you mean \"{meant}\"?" : "";
            Warn(_keys[name].Place, $"unrecognized key \"{name}\"{hint}");
        }

        if (unknown.Length > MostUnknownKeys)
        {
            Warn(_keys[unknown[MostUnknownKeys]].Place, $"and {unknown.Length - MostUnknownKeys} more unrecognized keys");
        }

        return result;
    }

    private Section Open(List<YamlNode.Mapping> maps)
    {
        var section = new Section(maps is [var first, ..] ? first.Place : Place, _findings, Budget);
        foreach (var map in maps)
        {
            section.Assign(map);
        }

        return section;
    }

    /// <summary>Returns the names that the map has set, with those of its merge keys.</summary>
    private List<string> Assign(YamlNode.Mapping map)
    {
        var own = new Dictionary<string, YamlPlace>(StringComparer.Ordinal);
        var merged = new List<string>();
        foreach (var (key, value) in map.Entries)
        {
            if (key is not YamlNode.Scalar text)
            {
                Fail(key.Place, "a key must be a text");
            }
            else if (text is { Value: "<<", IsPlain: true } or { Tag: MergeTag })
            {
                var names = Merge(value);
                merged.AddRange(names);
                foreach (string name in names.Where(own.ContainsKey))
                {
                    Warn(key.Place, $"\"<<\" sets \"{name}\" of line {own[name].Line} again: put \"<<\" first if that line should count");
                }
            }
            else
            {
                Budget.AddValue(text.Value, key.Place.Line);
                string name = text.Value.Replace('-', '_');
                if (!own.TryAdd(name, key.Place))
                {
                    Warn(key.Place, $"\"{name}\" is in line {own[name].Line} too, so {EffectOfRepeating(value)}: write it once");
                }

                LostText.WarnOfTag(this, value);
                Assign(name, key.Place, value);
            }
        }

        return [.. own.Keys, .. merged];
    }

    private void Assign(string name, YamlPlace place, YamlNode value)
    {
        if (!_keys.TryGetValue(name, out var key))
        {
            key = (place, place, []);
        }

        _keys[name] = (key.Place, place, key.Values);
        if (value.IsNull)
        {
            key.Values.Clear();
        }
        else
        {
            key.Values.Add(value);
        }
    }

    /// <summary>Of a list of maps the first has priority, so it is assigned last.</summary>
    private List<string> Merge(YamlNode value)
    {
        var names = new List<string>();
        foreach (var source in value is YamlNode.Sequence several ? several.Items.Reverse() : [value])
        {
            if (source is YamlNode.Mapping map)
            {
                names.AddRange(Assign(map));
            }
            else
            {
                Fail(source.Place, "\"<<\" needs keys with values, such as <<: *name for the section that begins with &name");
                _lacksMergedKeys = true;
            }
        }

        return names;
    }

    private static string EffectOfRepeating(YamlNode value) => value switch
    {
        YamlNode.Sequence => "the lists are joined",
        YamlNode.Mapping => "the sections are joined",
        _ => value.IsNull ? "this empty one clears it" : "only this value counts",
    };

    private List<YamlNode> Values(string name)
    {
        _known.Add(name);
        return _keys.TryGetValue(name, out var key) ? key.Values : [];
    }

    private IEnumerable<YamlNode> Items(string name) =>
        OfKind<YamlNode.Sequence>(Values(name), name, "a list").SelectMany(list => list.Items);

    /// <summary>Returns the nodes of one kind, and reports the others.</summary>
    private List<T> OfKind<T>(IEnumerable<YamlNode> nodes, string name, string wanted)
        where T : YamlNode
    {
        var fitting = new List<T>();
        foreach (var node in nodes)
        {
            if (node is T fit)
            {
                fitting.Add(fit);
            }
            else
            {
                Mistyped(node, name, wanted);
            }
        }

        return fitting;
    }

    private void Mistyped(YamlNode node, string name, string wanted)
    {
        if (node is YamlNode.Mapping map && map.Entries.FirstOrDefault().Key is YamlNode.Mapping)
        {
            Fail(node.Place, $"\"{name}\" has a placeholder in double braces: fill it in, or put it in quotes");
        }
        else
        {
            Warn(node.Place, $"incorrect type for \"{name}\" (want {wanted})");
        }
    }

    private string Decode(YamlNode.Scalar scalar)
    {
        try
        {
            return IsBinary(scalar) ? RawText.Decode(Convert.FromBase64String(scalar.Value)) : scalar.Value;
        }
        catch (FormatException)
        {
            Fail(scalar.Place, "the text after !!binary is no base64, or it is cut off");
            return "";
        }
    }
}
