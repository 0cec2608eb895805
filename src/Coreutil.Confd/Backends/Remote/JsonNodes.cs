using System.Text.Json.Nodes;

namespace Coreutil.Confd.Backends.Remote;

internal static class JsonNodes
{
    /// <summary>Returns null for a missing value, and for one of another type.</summary>
    public static string? AsText(this JsonNode? node) => node is JsonValue value && value.TryGetValue(out string? text) ? text : null;

    /// <summary>Returns 0 for a missing value, and for one of another type.</summary>
    public static int AsNumber(this JsonNode? node) => node is JsonValue value && value.TryGetValue(out int number) ? number : 0;

    /// <summary>Returns null for a missing member, also if the node is no object.</summary>
    public static JsonNode? Member(this JsonNode? node, string name) => (node as JsonObject)?[name];
}
