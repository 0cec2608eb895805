using System.Collections.Immutable;
using System.Net;
using System.Text.Json;

namespace Coreutil.Etcd.Client;

/// <summary>Sends requests of the members and auth APIs. Requests and answers are JSON, and errors have only a message.</summary>
internal static class JsonRequests
{
    /// <summary>Returns the JSON of the reply, or an empty object if the reply has no body.</summary>
    /// <remarks>For some errors the upstream client shows the status. <paramref name="isToldByStatus"/> selects them.</remarks>
    /// <exception cref="EtcdApiException">The server refused.</exception>
    public static async Task<JsonDocument> SendJsonAsync(
        this EtcdHttpClient http, EtcdRequest request, CancellationToken cancel, Func<HttpStatusCode, bool>? isToldByStatus = null)
    {
        var reply = await http.SendAsync(request with { IsRepeatableWrite = request.Method != HttpMethod.Get }, cancel);
        try
        {
            return reply switch
            {
                { IsSuccess: true, Body.Length: 0 } => JsonDocument.Parse("{}"),
                { IsSuccess: true } => ObjectOf(reply.Body),
                _ when isToldByStatus?.Invoke((HttpStatusCode)reply.Status) == true => throw ToldByStatus(reply),
                _ => throw EtcdApiException.From(reply),
            };
        }
        catch (JsonException malformed)
        {
            throw new EtcdProtocolException($"{EtcdHttpClient.Show(reply.Endpoint)} answered {request.PathAndQuery} with something else than an etcd does", malformed);
        }
    }

    /// <summary>Returns the texts in a list of a reply, which may lack the list.</summary>
    public static ImmutableArray<string> Texts(this JsonElement parent, string name) =>
        parent.TryGetProperty(name, out var list) && list.ValueKind == JsonValueKind.Array
            ? [.. list.EnumerateArray().Where(text => text.ValueKind == JsonValueKind.String).Select(text => text.GetString() ?? "")]
            : [];

    /// <summary>The text of a 404 only repeats its status.</summary>
    private static EtcdApiException ToldByStatus(EtcdReply reply)
    {
        string status = $"unexpected status code {reply.Status}";
        return new(reply.Status == (int)HttpStatusCode.NotFound ? status : ServerReason.After(status, reply), reply.Status);
    }

    private static JsonDocument ObjectOf(byte[] body)
    {
        var document = JsonDocument.Parse(body);
        if (document.RootElement.ValueKind == JsonValueKind.Object)
        {
            return document;
        }

        document.Dispose();
        throw new JsonException("not an object");
    }
}
