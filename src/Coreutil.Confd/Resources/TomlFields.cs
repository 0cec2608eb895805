using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;
using Tomlyn.Model;

namespace Coreutil.Confd.Resources;

/// <summary>
/// Reads the fields of a table in a resource file. A wrong value counts as absent and adds an error, so that one reading finds all of
/// them. For a wrong type, the error has upstream confd's text and the line number.
/// </summary>
internal sealed class TomlFields
{
    private readonly TomlDocument _document;
    private readonly string _tableName;
    private readonly TomlTable? _table;
    private readonly List<ConfdException> _errors;
    private readonly HashSet<string> _asked = new(StringComparer.OrdinalIgnoreCase);

    public TomlFields(TomlDocument document, string tableName, List<ConfdException> errors)
    {
        (_document, _tableName, _errors) = (document, tableName, errors);
        object? found = TomlDocument.Find(document.Root, tableName);
        _table = found as TomlTable;
        if (found is not (null or TomlTable))
        {
            Refuse($"toml: (last key \"{tableName}\"): type mismatch: expected table");
        }
    }

    /// <summary>Adds the right form to upstream confd's text for a wrong type.</summary>
    public bool ShowsRightForm { get; init; }

    public bool Exists => _table is not null;

    /// <summary>The names that were asked for so far.</summary>
    public IReadOnlySet<string> Known => _asked;

    /// <summary>The fields of the table that nobody has asked for.</summary>
    public IEnumerable<KeyValuePair<string, object>> Unread => _table?.Where(pair => !_asked.Contains(pair.Key)) ?? [];

    /// <inheritdoc cref="TomlDocument.Subject"/>
    public string Subject(string name, string? what = null) => _document.Subject(_tableName, name, what);

    public Finding Unknown(string name) => _document.Unknown(_tableName, name, _asked);

    public string Text(string name) => Typed<string>(name, "string") as string ?? "";

    /// <summary>Reads the owner of a file, which may be a name or a number.</summary>
    public string? Name(string name)
    {
        if (Ask(name) is long number)
        {
            return number.ToString(CultureInfo.InvariantCulture);
        }

        return Text(name) is { Length: > 0 } text ? text : null;
    }

    public long? Number(string name) => Typed<long>(name, "integer") as long?;

    public bool? Flag(string name) => Typed<bool>(name, "boolean") as bool?;

    public TimeSpan? Duration(string name, bool mayBeZero = false)
    {
        string text = Text(name);
        if (text.Length == 0)
        {
            return null;
        }

        if (GoDuration.TryParse(text, out var duration) && (duration > TimeSpan.Zero || (mayBeZero && duration == TimeSpan.Zero)))
        {
            return duration;
        }

        Refuse($"toml: {Line(name)}{name} = \"{text}\" is no duration such as \"30s\"");
        return null;
    }

    public ImmutableArray<string> Texts(string name)
    {
        var items = Typed<TomlArray>(name, "slice") as TomlArray ?? [];
        if (items.FirstOrDefault(item => item is not string) is { } other)
        {
            RefuseType(name, other, "string");
        }

        return [.. items.OfType<string>()];
    }

    /// <summary>Adds an error about a field whose type is right.</summary>
    public void RefuseValue(string name, string reason) => Refuse(Line(name) + reason);

    private object? Ask(string name)
    {
        _asked.Add(name);
        return TomlDocument.Find(_table, name);
    }

    private object? Typed<T>(string name, string wanted)
    {
        object? value = Ask(name);
        if (value is null or T)
        {
            return value;
        }

        RefuseType(name, value, wanted);
        return null;
    }

    private void RefuseType(string name, object value, string wanted)
    {
        string found = value switch
        {
            string => "string",
            long => "int64",
            bool => "bool",
            double => "float64",
            TomlArray => "array",
            _ => "table",
        };
        string mismatch = $"incompatible types: TOML value has type {found}; destination has type {wanted}";
        Refuse($"toml: {Line(name)}(last key \"{_tableName}.{name}\"): {mismatch}{(ShowsRightForm ? RightForm(name, value, wanted) : "")}");
    }

    private static string RightForm(string name, object value, string wanted) => (value, wanted) switch
    {
        (long, "string") when name == "mode" => "; write it in quotes and with a zero, such as mode = \"0644\"",
        (_, "string") => "; write it in quotes",
        (string, "slice") => $"; write it in brackets: {name} = [\"...\"]",
        (string, _) => "; write it without quotes",
        _ => "",
    };

    private void Refuse(string reason) => _errors.Add(ConfdException.InResource(_document.Path, reason));

    private string Line(string name) => _document.LineOf(_tableName, name) is { } line ? $"line {line} " : "";
}
