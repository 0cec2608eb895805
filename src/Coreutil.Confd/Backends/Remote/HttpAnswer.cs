using System.Net;
using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Coreutil.Confd.Backends.Remote;

/// <param name="Node">The address of the server, without its password.</param>
internal sealed record HttpAnswer(string Node, HttpStatusCode Status, HttpResponseHeaders Headers, byte[] Body)
{
    /// <inheritdoc cref="Throttling.AskedPause"/>
    public TimeSpan? AskedPause => Throttling.AskedPause(Status, Headers.RetryAfter, Headers.Date);

    public string? Header(string name) => Headers.TryGetValues(name, out var values) ? values.First() : null;

    /// <summary>Returns null unless the body is an object of JSON.</summary>
    public JsonObject? ReadObject()
    {
        try
        {
            return JsonNode.Parse(Body, documentOptions: new() { AllowDuplicateProperties = false }) as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
