using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Coreutil.Tests.Fleet.Api.OpenApi;

/// <summary>Generates docs/reference/openapi.json. People write the descriptions of schemas and fields there, so it keeps them.</summary>
internal static class OpenApiDocument
{
    private const string Frame = """
        {
          "openapi": "3.0.3",
          "info": {
            "title": "fleet",
            "version": "v1",
            "description": "The HTTP API of fleetd. [The manual](fleet-api.md) has its addresses, its access rights and its rules."
          },
          "servers": [{ "url": "http://localhost", "description": "by default over the unix socket /var/run/fleet.sock" }],
          "paths": {},
          "components": {
            "responses": {
              "Failure": {
                "description": "an [error](fleet-api.md#errors)",
                "content": { "application/json": { "schema": { "$ref": "#/components/schemas/ErrorReply" } } }
              }
            },
            "schemas": {}
          }
        }
        """;

    private static readonly JsonSerializerOptions _plain = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public static async Task<string> GenerateAsync(JsonNode stored)
    {
        var document = JsonNode.Parse(Frame)!;
        foreach (var route in ApiRoute.All)
        {
            var methods = document["paths"]![route.Path] ??= new JsonObject();
            methods[route.Method.ToLowerInvariant()] = RouteOperation.Of(route);
        }

        foreach (var (name, schema) in (await ListSchemasAsync()).OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            CopyDescriptions(SchemasOf(stored)[name], schema, isField: false);
            SchemasOf(document)[name] = schema;
        }

        return Format(document, indent: "") + "\n";
    }

    public static JsonObject SchemasOf(JsonNode document) => document["components"]!["schemas"]!.AsObject();

    /// <summary>Returns the fields of an object, or of the objects in a list. It follows no reference.</summary>
    public static JsonObject FieldsOf(JsonNode? schema) => (schema?["items"] ?? schema)?["properties"]?.AsObject() ?? [];

    private static async Task<Dictionary<string, JsonObject>> ListSchemasAsync()
    {
        var schemas = await WrittenSchemas.ListAsync();
        schemas["Texts"] = Schema.MapOf(Schema.Of("string"));
        schemas["Duration"] = Schema.Of("string");

        // Requests come first, so a type that travels both ways demands no more than the reader does.
        Add(ApiRoute.All.Select(route => RouteOperation.BodyIn(route.Request)).Append("ExecRequest"), isRequest: true);
        Add(ApiRoute.All.Select(route => RouteOperation.BodyIn(route.Answer)).Append("MachineUse"), isRequest: false);
        return schemas;

        void Add(IEnumerable<string?> names, bool isRequest) =>
            names.OfType<string>().ToList().ForEach(new SerializedSchemas(schemas, isRequest).Add);
    }

    private static void CopyDescriptions(JsonNode? stored, JsonObject schema, bool isField)
    {
        string description = (string?)stored?["description"] ?? "";
        if (isField || description != "")
        {
            schema.Insert(1, "description", description);
        }

        foreach (var (name, field) in FieldsOf(schema))
        {
            CopyDescriptions(FieldsOf(stored)[name], field!.AsObject(), isField: true);
        }
    }

    /// <summary>Gives each field, parameter and response one line, so that the file reads like a table.</summary>
    private static string Format(JsonNode node, string indent)
    {
        const int IndentOfFields = 10;
        string inner = indent + "  ";
        if (node is JsonArray { Count: > 0 } list && list[0] is JsonObject)
        {
            return $"[\n{string.Join(",\n", list.Select(item => inner + Format(item!, inner)))}\n{indent}]";
        }

        if (node is JsonObject members && (indent.Length < IndentOfFields || HoldsFields(members)))
        {
            var lines = members.Select(member => $"{inner}\"{member.Key}\": {Format(member.Value!, inner)}");
            return $"{{\n{string.Join(",\n", lines)}\n{indent}}}";
        }

        return node.ToJsonString(_plain);
    }

    private static bool HoldsFields(JsonObject node) =>
        FieldsOf(node).Count > 0 || (node.Parent is JsonObject && node.GetPropertyName() == "properties");
}
