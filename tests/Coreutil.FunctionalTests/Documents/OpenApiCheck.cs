using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Releases;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Compares responses with docs/reference/openapi.json. Unlike a client, it accepts no unknown field.</summary>
internal sealed class OpenApiCheck
{
    private readonly JsonNode _document = JsonNode.Parse(File.ReadAllText(Document))!;

    public static string Document => Path.Combine(Published.Root, "docs", "reference", "openapi.json");

    public IEnumerable<string> ListFaults(TourAnswer answer)
    {
        var (method, path, status, mediaType, body) = answer;
        string place = $"{method} {path} {status}";
        var operation = _document["paths"]!.AsObject()
            .Where(route => PathTemplate.Fits(route.Key, path.Replace("/v1-alpha", "/fleet/v1", StringComparison.Ordinal)))
            .Select(route => route.Value![method.ToLowerInvariant()])
            .FirstOrDefault(found => found is not null);
        if (operation?["responses"]![$"{status}"] is not { } response)
        {
            return [$"{place} is not documented"];
        }

        var content = Resolve(response)["content"]?.AsObject().Single();
        bool isExpected = content is null ? body == "" : content.Value.Key == mediaType;
        if (!isExpected)
        {
            return [$"{place} has the type '{mediaType}'"];
        }

        return content is ("application/json", { } json) ? ListFaults($"{place} ", json["schema"]!, JsonNode.Parse(body)) : [];
    }

    private static bool HasType(JsonNode value, string? type) => value.GetValueKind() switch
    {
        JsonValueKind.True or JsonValueKind.False => type == "boolean",
        JsonValueKind.Number when type == "integer" => value.AsValue().TryGetValue(out long _),
        var kind => string.Equals(kind.ToString(), type, StringComparison.OrdinalIgnoreCase),
    };

    private IEnumerable<string> ListFaults(string place, JsonNode? declared, JsonNode? value)
    {
        if (declared is null)
        {
            return [$"{place} is not documented"];
        }

        if (value is null)
        {
            return declared["nullable"] is null ? [$"{place} is null"] : [];
        }

        var schema = Resolve(declared["allOf"]?[0] ?? declared);
        bool isListed = schema["enum"]?.AsArray().Any(known => JsonNode.DeepEquals(known, value)) ?? true;
        if (!isListed || !HasType(value, (string?)schema["type"]))
        {
            return [$"{place} cannot be {value.ToJsonString()}"];
        }

        return value switch
        {
            JsonArray items => items.SelectMany(item => ListFaults($"{place}[]", schema["items"], item)),
            JsonObject fields => ListFaultsOfFields(place, schema, fields),
            _ => [],
        };
    }

    private IEnumerable<string> ListFaultsOfFields(string place, JsonNode schema, JsonObject fields)
    {
        var (named, others) = (schema["properties"], schema["additionalProperties"]);
        if (named is null && others is null)
        {
            return [];
        }

        var missing = schema["required"]?.AsArray().GetValues<string>().Where(name => !fields.ContainsKey(name)) ?? [];
        var wrong = fields.SelectMany(field => ListFaults($"{place}.{field.Key}", named?[field.Key] ?? others, field.Value));
        return missing.Select(name => $"{place}.{name} is missing").Concat(wrong);
    }

    private JsonNode Resolve(JsonNode node) =>
        ((string?)node["$ref"])?.Split('/') is [_, .. var names] ? names.Aggregate(_document, (parent, name) => parent[name]!) : node;
}
