using System.Text.Json;

namespace Coreutil.Tests.Shared;

/// <summary>Names the fields of a JSON value as jq does: <c>.node.nodes[].key</c>.</summary>
internal static class JsonPaths
{
    /// <summary>Lists the fields of one value, or of several values after each other.</summary>
    public static List<string> Of(ReadOnlySpan<byte> json, int maxDepth = int.MaxValue)
    {
        var paths = new List<string>();
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { AllowMultipleValues = true });
        while (reader.Read())
        {
            Add(paths, "", JsonElement.ParseValue(ref reader), maxDepth);
        }

        return paths;
    }

    private static void Add(List<string> paths, string path, JsonElement value, int levelsLeft)
    {
        if (value.ValueKind == JsonValueKind.Array)
        {
            foreach (var item in value.EnumerateArray())
            {
                Add(paths, $"{path}[]", item, levelsLeft);
            }
        }
        else if (value.ValueKind == JsonValueKind.Object && levelsLeft > 0)
        {
            foreach (var field in value.EnumerateObject())
            {
                paths.Add($"{path}.{field.Name}");
                Add(paths, $"{path}.{field.Name}", field.Value, levelsLeft - 1);
            }
        }
    }
}
