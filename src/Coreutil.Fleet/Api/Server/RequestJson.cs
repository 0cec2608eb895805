using System.Text.Json;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Reads the JSON of a request. If the body is refused, the server still reads the rest of it. Otherwise the client would see a reset connection instead of the
/// answer.
/// </summary>
internal static class RequestJson
{
    /// <summary>The size limit of a request body. It is larger than any value that etcd can store.</summary>
    public const int LargestBody = 16 << 20;

    /// <param name="http">The request.</param>
    /// <param name="read">Converts the JSON. It may throw the exceptions of <see cref="JsonElement"/>.</param>
    public static async Task<(T? Value, Refusal? Refusal)> ReadAsync<T>(HttpContext http, Func<JsonElement, T> read)
        where T : class
    {
        var (body, unreadable) = await ReadBytesAsync(http);
        if (body is null)
        {
            return (null, unreadable);
        }

        try
        {
            using var document = JsonDocument.Parse(body);
            return (read(document.RootElement), null);
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            return (null, new(StatusCodes.Status400BadRequest, $"unable to decode body: {malformed.Message}"));
        }
    }

    public static async Task<(byte[]? Body, Refusal? Refusal)> ReadBytesAsync(HttpContext http)
    {
        try
        {
            return await ReadBodyAsync(http) is { } body
                ? (body, null)
                : (null, new(StatusCodes.Status413PayloadTooLarge, $"the body has more than {LargestBody} bytes"));
        }
        catch (BadHttpRequestException broken)
        {
            return (null, new(broken.StatusCode, $"unable to read body: {broken.Message}"));
        }
    }

    private static async Task<byte[]?> ReadBodyAsync(HttpContext http)
    {
        using var body = new MemoryStream();
        byte[] part = new byte[16 * 1024];
        for (int count; (count = await http.Request.Body.ReadAsync(part, http.RequestAborted)) > 0;)
        {
            if (body.Length + count > LargestBody)
            {
                return null;
            }

            body.Write(part, 0, count);
        }

        return body.ToArray();
    }
}
