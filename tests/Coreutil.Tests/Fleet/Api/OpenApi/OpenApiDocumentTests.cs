using System.Text.Json.Nodes;

namespace Coreutil.Tests.Fleet.Api.OpenApi;

// tests/releases/README.md, "Add to the program". The functional OpenApiTests compare the document with a running fleetd.
public sealed class OpenApiDocumentTests
{
    private const string Document = "docs/reference/openapi.json";
    private readonly string _stored = File.ReadAllText(Path.Combine(Repository.Root, Document));

    [Fact]
    public async Task The_document_has_the_current_routes_and_fields()
    {
        string current = await OpenApiDocument.GenerateAsync(JsonNode.Parse(_stored)!);

        string directory = Directory.CreateDirectory(Path.Combine(Repository.Root, "out")).FullName;
        await File.WriteAllTextAsync(Path.Combine(directory, "openapi.json"), current, TestContext.Current.CancellationToken);
        Assert.True(current == _stored, $"the API has changed: run 'cp out/openapi.json {Document}', and describe each new field there");
    }

    [Fact]
    public void Every_field_has_a_description()
    {
        var schemas = OpenApiDocument.SchemasOf(JsonNode.Parse(_stored)!);

        string[] bare = [.. schemas.SelectMany(schema => ListUndescribed(schema.Key, schema.Value!))];

        Assert.True(bare.Length == 0, $"describe these fields in {Document}:\n{string.Join('\n', bare)}");
    }

    private static IEnumerable<string> ListUndescribed(string path, JsonNode schema)
    {
        var inner = OpenApiDocument.FieldsOf(schema).SelectMany(field => ListUndescribed($"{path}.{field.Key}", field.Value!));
        return (string?)schema["description"] == "" ? inner.Prepend(path) : inner;
    }
}
