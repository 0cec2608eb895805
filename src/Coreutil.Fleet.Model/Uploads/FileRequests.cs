using System.Net;
using System.Text.Json;

namespace Coreutil.Fleet.Uploads;

/// <summary>The client's side of <c>/x-files</c>, for fleetctl and for other machines.</summary>
public static class FileRequests
{
    /// <summary>How long an upload waits for the server's consent, so that a refusal costs no transfer.</summary>
    public static readonly TimeSpan ConsentPatience = TimeSpan.FromSeconds(30);

    public static HttpRequestMessage Upload(Uri address, Stream content, long length) => new(HttpMethod.Put, address)
    {
        Content = new BorrowedContent(content, length),
        Headers = { ExpectContinue = true },
    };

    /// <summary>Returns false if the file is missing.</summary>
    /// <exception cref="UploadException">The answer is another refusal.</exception>
    public static async Task<bool> IsFoundAsync(HttpResponseMessage reply, CancellationToken cancel)
    {
        if (reply.IsSuccessStatusCode)
        {
            return true;
        }

        return (reply.StatusCode, await ReadMessageAsync(reply, cancel)) switch
        {
            (HttpStatusCode.NotFound, "") => throw new UploadException("this fleetd keeps no files: install coreutil's there"),
            (HttpStatusCode.NotFound, _) => false,
            (var status, "") => throw new UploadException($"fleetd answers with status {(int)status}"),
            (_, var message) => throw new UploadException(message),
        };
    }

    public static async Task EnsureSuccessAsync(HttpResponseMessage reply, CancellationToken cancel)
    {
        if (!await IsFoundAsync(reply, cancel))
        {
            throw new UploadException("the member lacks the file");
        }
    }

    private static async Task<string> ReadMessageAsync(HttpResponseMessage reply, CancellationToken cancel)
    {
        try
        {
            using var body = JsonDocument.Parse(await reply.Content.ReadAsByteArrayAsync(cancel));
            return body.RootElement.GetProperty("error").GetProperty("message").GetString() ?? "";
        }
        catch (Exception other) when (other is JsonException or KeyNotFoundException or InvalidOperationException or HttpRequestException)
        {
            return "";
        }
    }

    /// <summary>Unlike <see cref="StreamContent"/>, it leaves the stream open.</summary>
    private sealed class BorrowedContent(Stream content, long bytes) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) => content.CopyToAsync(stream);

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken) =>
            content.CopyToAsync(stream, cancellationToken);

        protected override bool TryComputeLength(out long length)
        {
            length = bytes;
            return true;
        }
    }
}
