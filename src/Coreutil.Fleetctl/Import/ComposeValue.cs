using System.Text.Json;

namespace Coreutil.Fleetctl.Import;

/// <summary>A value in the output of <c>docker compose config</c>. It knows which of its keys were read, so none is lost unseen.</summary>
internal sealed class ComposeValue
{
    private readonly JsonValueKind _kind;
    private readonly string? _text;
    private readonly OrderedDictionary<string, ComposeValue> _children = new(StringComparer.Ordinal);
    private bool _isRead;

    public ComposeValue(JsonElement json, string name = "", string path = "")
    {
        (_kind, Name, Path) = (json.ValueKind, name, path);
        switch (_kind)
        {
            case JsonValueKind.Object:
                foreach (var property in json.EnumerateObject())
                {
                    _children[property.Name] = CreateChild(property.Value, Unescape(property.Name));
                }

                break;
            case JsonValueKind.Array:
                foreach (var (index, item) in json.EnumerateArray().Index())
                {
                    _children[$"{index}"] = new(item, name, $"{path}[{index}]");
                }

                break;
            case JsonValueKind.String:
                _text = Unescape(json.ToString());
                break;
            case JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False:
                _text = json.GetRawText();
                break;
        }
    }

    public string Name { get; }

    /// <summary>Names the value in a message, as in <c>services.web.ports[0]</c>.</summary>
    public string Path { get; }

    public bool IsSet => _kind is not (JsonValueKind.Undefined or JsonValueKind.Null);

    public bool IsMap => _kind == JsonValueKind.Object;

    public bool IsTrue => Text == "true";

    public string? Text => _text ?? (IsSet ? throw Unexpected("a single value") : null);

    public string RequiredText => Text ?? throw Unexpected("a value");

    /// <summary>Compose gives the mode of a file as a number, or as octal text.</summary>
    public string? Octal => _kind == JsonValueKind.Number && int.TryParse(_text, out int mode) ? $"0{Convert.ToString(mode, 8)}" : Text;

    public ComposeValue[] Items => ReadChildren(JsonValueKind.Array, "a list");

    public ComposeValue[] Entries => ReadChildren(JsonValueKind.Object, "a map");

    /// <summary>The texts of a list, or the only text.</summary>
    public string[] Texts => _text is null ? [.. Items.Select(item => item.RequiredText)] : [_text];

    public bool IsEmpty => _text is null && _children.Values.All(child => child.IsEmpty);

    /// <summary>A missing key gives a value that is not set.</summary>
    public ComposeValue this[string key]
    {
        get
        {
            if (IsSet && !IsMap)
            {
                throw Unexpected("a map");
            }

            var child = _children.GetValueOrDefault(key) ?? CreateChild(default, key);
            child._isRead = true;
            return child;
        }
    }

    public ComposeValue Or(ComposeValue other) => IsSet ? this : other;

    /// <summary>Counts all keys below this value as read.</summary>
    public void Skip()
    {
        _isRead = true;
        foreach (var child in _children.Values)
        {
            child.Skip();
        }
    }

    /// <summary>Leaves out the extensions <c>x-*</c>, because Compose ignores them too.</summary>
    public IEnumerable<ComposeValue> FindUnread() => _children.Values
        .Where(child => child._isRead || !(child.IsEmpty || child.Name.StartsWith("x-", StringComparison.Ordinal)))
        .SelectMany(child => child._isRead ? child.FindUnread() : [child]);

    /// <summary>Compose doubles each dollar, so that its output is a compose file again.</summary>
    private static string Unescape(string text) => text.Replace("$$", "$", StringComparison.Ordinal);

    private ComposeValue CreateChild(JsonElement json, string key) => new(json, key, Path.Length == 0 ? key : $"{Path}.{key}");

    private ComposeValue[] ReadChildren(JsonValueKind kind, string expected)
    {
        if (IsSet && _kind != kind)
        {
            throw Unexpected(expected);
        }

        ComposeValue[] children = [.. _children.Values];
        Array.ForEach(children, child => child._isRead = true);
        return children;
    }

    private InvalidDataException Unexpected(string expected) => new($"{(Path.Length == 0 ? "the input" : Path)} should be {expected}");
}
