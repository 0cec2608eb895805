using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Unicode;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Yaml;
using Tomlyn;
using Tomlyn.Parsing;

namespace Coreutil.Confd.Resources;

/// <summary>Checks the syntax of a rendered file, for the fork's <c>output_format</c>.</summary>
internal static class OutputFormats
{
    /// <summary>The limit of Go's JSON decoder.</summary>
    private const int DeepestJson = 10_000;
    private const int MostYamlValues = 1_000_000;

    public static ImmutableArray<string> Names { get; } = ["json", "yaml", "yml", "toml"];

    /// <exception cref="ConfdException">The content does not have the resource's format.</exception>
    public static void Check(ResourceFile resource, byte[] content)
    {
        try
        {
            switch (resource.OutputFormat)
            {
                case "json":
                    CheckJson(content);
                    break;
                case "yaml" or "yml":
                    CheckYaml(Decode(content));
                    break;
                case "toml":
                    CheckToml(Decode(content));
                    break;
            }
        }
        catch (Exception malformed) when (malformed is TomlException or ConfdException)
        {
            string reason = TomlDocument.WithoutLibraryNames(malformed.Message);
            throw new ConfdException($"{resource.Path}: the rendered text is no valid {resource.OutputFormat}: {reason}", malformed);
        }
    }

    private static void CheckJson(byte[] content)
    {
        var reader = new Utf8JsonReader(content, new JsonReaderOptions { MaxDepth = DeepestJson });
        try
        {
            while (reader.Read())
            {
                reader.Skip();
            }
        }
        catch (JsonException malformed)
        {
            string place = $"line {malformed.LineNumber + 1}, column {malformed.BytePositionInLine + 1}";
            throw new ConfdException($"{place}: check the commas, quotes and brackets up to this place", malformed);
        }
    }

    private static string Decode(byte[] content)
    {
        var file = TextFile.Decode(content, "the rendered text");
        if (file.Warning is null || Utf8.IsValid(content))
        {
            return file.Text;
        }

        int line = file.Text.TakeWhile(character => character != '\uFFFD').Count(character => character == '\n') + 1;
        throw new ConfdException($"line {line}: this line is not UTF-8: save the template and the values as UTF-8");
    }

    /// <summary>Only the library's syntax tree is checked for repeated keys and tables.</summary>
    private static void CheckToml(string text)
    {
        var document = SyntaxParser.Parse(text, sourceName: "", validate: true);
        if (document.HasErrors)
        {
            var fault = document.Diagnostics[0];

            // What follows is the earlier definition, with the library's form of a place.
            string reason = fault.Message.Split(" at (")[0].TrimEnd('.');
            throw new ConfdException($"line {fault.Span.Start.Line + 1}: {reason}");
        }
    }

    private static void CheckYaml(string text)
    {
        var documents = YamlDocuments.Parse(text, MostYamlValues);
        if (documents.Fault is { } fault)
        {
            throw new ConfdException($"line {fault.Place.Line}: {fault.Message}");
        }

        foreach (var root in documents.Roots)
        {
            RefuseRepeatedKeys(root);
        }
    }

    private static void RefuseRepeatedKeys(YamlNode node)
    {
        if (node is YamlNode.Sequence sequence)
        {
            foreach (var item in sequence.Items)
            {
                RefuseRepeatedKeys(item);
            }
        }
        else if (node is YamlNode.Mapping map)
        {
            var lines = new Dictionary<string, int>(StringComparer.Ordinal);
            foreach (var (key, value) in map.Entries)
            {
                if (key is YamlNode.Scalar { Value: not "<<" and var name } && !lines.TryAdd(name, key.Place.Line))
                {
                    throw new ConfdException($"line {key.Place.Line}: the key {GoQuote.Quote(name)} is also in line {lines[name]}");
                }

                RefuseRepeatedKeys(value);
            }
        }
    }
}
