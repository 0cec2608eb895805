using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Yaml;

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
                    CheckYaml(TextFile.Decode(content, resource.Destination).Text);
                    break;
                case "toml":
                    TomlDocument.Parse(resource.Destination, TextFile.Decode(content, resource.Destination).Text);
                    break;
            }
        }
        catch (Exception malformed) when (malformed is JsonException or ConfdException)
        {
            string reason = malformed.Message;
            throw new ConfdException($"{resource.Path}: the rendered text is no valid {resource.OutputFormat}: {reason}", malformed);
        }
    }

    private static void CheckJson(byte[] content)
    {
        var reader = new Utf8JsonReader(content, new JsonReaderOptions { MaxDepth = DeepestJson });
        while (reader.Read())
        {
            reader.Skip();
        }
    }

    private static void CheckYaml(string text)
    {
        if (YamlDocuments.Parse(text, MostYamlValues).Fault is { } fault)
        {
            throw new ConfdException($"line {fault.Place.Line}: {fault.Message}");
        }
    }
}
