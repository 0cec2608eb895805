using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Tomlyn;
using Tomlyn.Model;
using Tomlyn.Parsing;
using Tomlyn.Serialization;
using Tomlyn.Syntax;

namespace Coreutil.Confd.Resources;

/// <summary>A parsed TOML file that knows the lines of its keys, for messages. The case of names does not matter.</summary>
internal sealed partial class TomlDocument
{
    /// <summary>The name of the keys above the first table.</summary>
    public const string Top = "";

    /// <summary>What a byte that is no UTF-8 has become.</summary>
    private const char LostCharacter = '\uFFFD';

    /// <summary>The library's tables do not keep the positions of values, so the lines come from its syntax tree.</summary>
    private readonly Dictionary<string, int> _lines = new(StringComparer.OrdinalIgnoreCase);
    private readonly List<Finding> _repetitions = [];

    /// <exception cref="ConfdException">The text is no TOML. The message is one line with the file, position and reason.</exception>
    public TomlDocument(string path, string text)
    {
        Path = path;
        Root = Parse(path, text);
        var syntax = SyntaxParser.Parse(Readable(text), path, validate: false);
        RefuseLostCharacters(syntax, text);
        AddKeys(Top, syntax.KeyValues);
        foreach (var table in syntax.Tables)
        {
            string name = NameOf(table.Name);
            _lines.TryAdd($"{Top}\n{name}", table.Span.Start.Line + 1);
            AddKeys(name, table.Items);
        }
    }

    public string Path { get; }

    public TomlTable Root { get; }

    /// <summary>The keys that occur twice in a table, so that one of their values is lost.</summary>
    public IReadOnlyList<Finding> Repetitions => _repetitions;

    /// <inheritdoc cref="TomlDocument(string, string)"/>
    public static TomlTable Parse(string path, string text)
    {
        try
        {
            return TomlSerializer.Deserialize(Readable(text), TomlTables.Default.TomlTable) ?? [];
        }
        catch (TomlException malformed)
        {
            throw new ConfdException(Describe(path, text, malformed), malformed);
        }
    }

    /// <summary>At its limit of depth, the library advises an option that a user cannot set.</summary>
    public static string WithoutLibraryNames(string reason) =>
        reason.Contains(nameof(TomlSerializerOptions), StringComparison.Ordinal) ? "the values are nested too deeply" : reason;

    public static object? Find(TomlTable? table, string key) =>
        table?.FirstOrDefault(field => field.Key.Equals(key, StringComparison.OrdinalIgnoreCase)).Value;

    /// <summary>False for the values that switch a setting off.</summary>
    public static bool IsOn(object? value) => value is not (null or false or "" or 0L);

    /// <summary>Returns null for a key that has no line of its own, as in an inline table.</summary>
    public int? LineOf(string table, string key) => _lines.TryGetValue($"{table}\n{key}", out int line) ? line : null;

    /// <summary>Returns "FILE: WHAT in line N", where WHAT is the key unless it is given.</summary>
    public string Subject(string table, string key, string? what = null) =>
        LineOf(table, key) is { } line ? $"{Path}: {what ?? key} in line {line}" : $"{Path}: {what ?? key}";

    /// <summary>Names a key that confd does not know, with the known key that it resembles.</summary>
    public Finding Unknown(string table, string key, IEnumerable<string> known)
    {
        string guess = Spelling.Nearest(key, known) is { } meant ? $", did you mean {meant}?" : "";
        return new Finding(Subject(table, key, $"unknown key {key}") + guess);
    }

    /// <summary>Describes a syntax error. The library nests several exceptions, and the innermost has the position and reason.</summary>
    private static string Describe(string path, string toml, TomlException malformed)
    {
        var inner = malformed;
        while (inner.InnerException is TomlException deeper)
        {
            inner = deeper;
        }

        string text = inner.Message;
        if (PlaceAndReason().Matches(text) is [var first, ..])
        {
            int number = int.Parse(first.Groups[1].ValueSpan, CultureInfo.InvariantCulture);
            string reason = WithoutLibraryNames(first.Groups[3].Value.TrimEnd('.'));

            // The library quotes what it cannot read.
            if (LineWithSecret().IsMatch(toml.Split('\n').ElementAtOrDefault(number - 1) ?? ""))
            {
                reason = "this value is no valid string: put it between single quotes";
            }

            return $"{path}:{number}:{first.Groups[2].Value}: {reason}";
        }

        return $"{path}: {WithoutLibraryNames(text.Split('\n')[0])}";
    }

    /// <summary>The library refuses a lost character even in a comment.</summary>
    private static string Readable(string text) => text.Replace(LostCharacter, '?');

    private static string NameOf(KeySyntax? key) =>
        key is null ? "" : string.Join('.', key.DotKeys.Select(dotted => dotted.Key).Prepend(key.Key).Select(TextOf));

    private static string? TextOf(BareKeyOrStringValueSyntax? part) =>
        part is BareKeySyntax bare ? bare.Key?.Text : (part as StringValueSyntax)?.Value;

    /// <summary>A string with a lost character would be a wrong value.</summary>
    private void RefuseLostCharacters(DocumentSyntax syntax, string text)
    {
        foreach (var span in syntax.Descendants().OfType<StringValueSyntax>().Select(value => value.Span))
        {
            if (text.IndexOf(LostCharacter, span.Offset, span.Length) is >= 0 and var lost)
            {
                int line = text.AsSpan(0, lost).Count('\n') + 1;
                throw new ConfdException($"{Path}:{line}: this value is not UTF-8: save the file as UTF-8");
            }
        }
    }

    private void AddKeys(string table, IEnumerable<KeyValueSyntax> pairs)
    {
        foreach (var pair in pairs)
        {
            string key = NameOf(pair.Key);
            int line = pair.Span.Start.Line + 1;
            if (!_lines.TryAdd($"{table}\n{key}", line))
            {
                string text = $"{Subject(table, key)} occurs again in line {line}, and only one value counts";
                _repetitions.Add(new Finding(text) { MayBeHarmless = true });
            }
        }
    }

    [GeneratedRegex(@"^\s*(password|auth.token|secret.id|user.id)\s*=", RegexOptions.IgnoreCase)]
    private static partial Regex LineWithSecret();

    [GeneratedRegex(@"\((\d+),(\d+)\) : error : (?!Exception while)([^\n]*)")]
    private static partial Regex PlaceAndReason();
}

[TomlSourceGenerationOptions(DuplicateKeyHandling = TomlDuplicateKeyHandling.LastWins)]
[TomlSerializable(typeof(TomlTable))]
internal sealed partial class TomlTables : TomlSerializerContext;
