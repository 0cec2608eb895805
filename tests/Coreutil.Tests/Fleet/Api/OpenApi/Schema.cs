using System.Text.Json.Nodes;

namespace Coreutil.Tests.Fleet.Api.OpenApi;

/// <summary>The forms of a schema in OpenAPI 3.0.</summary>
internal static class Schema
{
    public static JsonObject Of(string type) => new() { ["type"] = type };

    public static JsonObject Of(string type, string format) => new() { ["type"] = type, ["format"] = format };

    public static JsonObject Named(string name) => new() { ["$ref"] = $"#/components/schemas/{name}" };

    public static JsonObject ListOf(JsonObject item) => new() { ["type"] = "array", ["items"] = item };

    public static JsonObject MapOf(JsonObject value) => new() { ["type"] = "object", ["additionalProperties"] = value };

    /// <summary>Wraps a reference, because readers ignore a description beside one.</summary>
    public static JsonObject AsField(JsonObject schema) =>
        schema.ContainsKey("$ref") ? new() { ["allOf"] = new JsonArray(schema) } : schema;

    public static JsonObject WithFields(JsonObject fields, IEnumerable<string> required)
    {
        var schema = Of("object");
        var names = new JsonArray([.. required.Select(name => JsonValue.Create(name))]);
        if (names.Count > 0)
        {
            schema["required"] = names;
        }

        schema["properties"] = fields;
        return schema;
    }
}
