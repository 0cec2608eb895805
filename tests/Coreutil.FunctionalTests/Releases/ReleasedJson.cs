using System.Text.Json.Nodes;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Compares JSON of a release with today's, whose objects may have further fields (docs/reference/compatibility.md).</summary>
internal static class ReleasedJson
{
    public static void AssertKept(string question, JsonNode? released, JsonNode? today) =>
        Assert.True(IsKept(released, today), $"{question}\nthe release: {released?.ToJsonString()}\ntoday:       {today?.ToJsonString()}");

    public static bool IsKept(JsonNode? released, JsonNode? today) => (released, today) switch
    {
        (JsonObject before, JsonObject after) =>
            before.All(field => after.TryGetPropertyValue(field.Key, out var value) && IsKept(field.Value, value)),
        (JsonArray before, JsonArray after) =>
            before.Count == after.Count && before.Zip(after).All(pair => IsKept(pair.First, pair.Second)),
        _ => JsonNode.DeepEquals(released, today),
    };
}
