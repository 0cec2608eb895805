using System.Text.Json;
using System.Text.Json.Nodes;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>One response of a CA.</summary>
internal sealed record AcmeReply(int Status, string Text, string Location, TimeSpan? RetryAfter)
{
    /// <summary>Empty for a text that is no JSON object.</summary>
    public JsonObject Json { get; } = Parse(Text);

    /// <summary>The status of the order or authorization in the body.</summary>
    public string State => $"{Json["status"]}";

    public string Problem => TypeOf(Json);

    public static string? Describe(JsonNode? problem) =>
        problem is JsonObject && problem["detail"] is { } detail ? $"{TypeOf(problem)}: {detail}" : null;

    /// <exception cref="AcmeException">The response is an error.</exception>
    public AcmeReply Demand()
    {
        if (Status < 300)
        {
            return this;
        }

        throw new AcmeException(Describe(Json) ?? $"the CA answers with status {Status}")
        {
            Status = Status,
            Problem = Problem,
            RetryAfter = RetryAfter,
            IsTemporary = Status is 408 or 429 or >= 500 || Problem == "badNonce",
        };
    }

    private static string TypeOf(JsonNode problem) => $"{problem["type"]}".Split(':')[^1];

    private static JsonObject Parse(string text)
    {
        try
        {
            return JsonNode.Parse(text, documentOptions: new() { AllowDuplicateProperties = false }) as JsonObject ?? [];
        }
        catch (JsonException)
        {
            return [];
        }
    }
}
