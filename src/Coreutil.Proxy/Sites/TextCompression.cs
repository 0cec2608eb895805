using System.IO.Compression;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.ResponseCompression;
using Microsoft.Net.Http.Headers;

namespace Coreutil.Proxy.Sites;

/// <summary>Tells ASP.NET's middleware which responses to compress, and how.</summary>
internal sealed class TextCompression : IResponseCompressionProvider
{
    private const int FewestBytes = 512;

    // The middleware's own choices are the level 1, whose output is much larger, and levels that take several times as long.
    private const int GzipLevel = 2;
    private const int BrotliQuality = 4;

    private static readonly string[] _otherTexts =
    [
        "application/json", "application/x-ndjson", "application/javascript", "application/x-javascript", "application/xml",
        "application/wasm", "font/ttf", "font/otf",
    ];

    // The first one wins among equal weights.
    private static readonly Coding[] _codings =
    [
        new("br", output => new BrotliStream(output, new BrotliCompressionOptions { Quality = BrotliQuality }, true)),
        new("gzip", output => new GZipStream(output, new ZLibCompressionOptions { CompressionLevel = GzipLevel }, true)),
    ];

    // Recent strong tags that were sent as weak ones, each at the place of its hash. A forgotten one costs one whole response.
    private readonly string?[] _weakened = new string?[4096];

    /// <summary>Compresses what <paramref name="respond"/> writes. Each write is sent at once, so no stream is held back.</summary>
    public Task RunAsync(HttpContext http, Func<Task> respond)
    {
        RestoreTag(http);
        return new ResponseCompressionMiddleware(RespondUnbuffered, this).Invoke(http);

        Task RespondUnbuffered(HttpContext wrapped)
        {
            wrapped.Features.GetRequiredFeature<IHttpResponseBodyFeature>().DisableBuffering();
            return respond();
        }
    }

    /// <summary>A cache copies the headers of a 304 into its response, which may be a compressed one (RFC 9111, 4.3.4).</summary>
    public static void AdjustNotModified(HttpContext http)
    {
        var headers = http.Response.Headers;

        // Without any Vary the cache keeps its own, which may name further headers.
        string[] varying = headers.GetCommaSeparatedValues(HeaderNames.Vary);
        if (varying.Length > 0 && !varying.Contains(HeaderNames.AcceptEncoding, StringComparer.OrdinalIgnoreCase))
        {
            headers.Append(HeaderNames.Vary, HeaderNames.AcceptEncoding);
        }

        string asked = $"{http.Items[HeaderNames.IfNoneMatch] ?? http.Request.Headers.IfNoneMatch}";
        if (headers.ETag is [['"', ..] tag] && asked.Contains($"W/{tag}", StringComparison.Ordinal))
        {
            headers.ETag = $"W/{tag}";
        }
    }

    /// <summary>Also true without <c>Accept-Encoding</c>, because a cache needs <c>Vary</c> on the plain response too.</summary>
    public bool CheckRequestAcceptsCompression(HttpContext context) =>
        !HttpMethods.IsHead(context.Request.Method) && !HttpMethods.IsConnect(context.Request.Method);

    /// <summary>A star stands only for unnamed codings (RFC 9110, 12.5.3). ASP.NET's own choice lets it override a refusal.</summary>
    public ICompressionProvider? GetCompressionProvider(HttpContext context)
    {
        if (!StringWithQualityHeaderValue.TryParseList(context.Request.Headers.AcceptEncoding, out var accepted))
        {
            return null;
        }

        var best = _codings.MaxBy(coding => WeightOf(coding.EncodingName))!;
        double weight = WeightOf(best.EncodingName);
        return weight > 0 && weight >= WeightOf("identity") ? best : null;

        double WeightOf(string coding) => (Find(coding) ?? Find("*")) is { } entry ? entry.Quality ?? 1 : 0;

        StringWithQualityHeaderValue? Find(string name) =>
            accepted.FirstOrDefault(entry => entry.Value.Equals(name, StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>The middleware asks once, just before it sends the headers.</summary>
    public bool ShouldCompressResponse(HttpContext context)
    {
        var response = context.Response;
        if (response.ContentLength < FewestBytes || !IsText(response.ContentType ?? "") || MustPassUnchanged(response))
        {
            return false;
        }

        // Ranges, digests and a strong tag refer to the program's bytes, so a resumed download would mix both forms (RFC 9110, 8.8.1).
        if (GetCompressionProvider(context) is not null)
        {
            response.Headers.AcceptRanges = default;
            response.Headers.Remove("Content-Digest");
            response.Headers.Remove("Repr-Digest");
            response.Headers.Remove("Digest");
            if (response.Headers.ETag is [['"', ..] tag])
            {
                response.Headers.ETag = $"W/{tag}";
                _weakened[PlaceOf(tag)] = tag;
            }
        }

        return true;
    }

    private static bool MustPassUnchanged(HttpResponse response) =>
        response.StatusCode is < StatusCodes.Status200OK or StatusCodes.Status206PartialContent or StatusCodes.Status304NotModified
        || response.Headers.ContentRange.Count > 0
        || response.Headers.ContentEncoding.Count > 0
        || response.Headers.CacheControl.ToString().Contains("no-transform", StringComparison.OrdinalIgnoreCase);

    private static bool IsText(string contentType)
    {
        string type = contentType.Split(';')[0].Trim().ToLowerInvariant();
        if (type.StartsWith("text/", StringComparison.Ordinal))
        {
            // Each open event stream would hold a compressor of several hundred kilobytes.
            return type != "text/event-stream";
        }

        return _otherTexts.Contains(type) || type.Split('+') is [_, "json" or "xml"];
    }

    /// <summary>Gives the program its own tag back, because some compare it exactly. A tag that it has made weak itself stays so.</summary>
    private void RestoreTag(HttpContext http)
    {
        if (http.Request.Headers.IfNoneMatch is [['W', '/', .. var tag] asked] && _weakened[PlaceOf(tag)] == tag)
        {
            http.Items[HeaderNames.IfNoneMatch] = asked;
            http.Request.Headers.IfNoneMatch = tag;
        }
    }

    private int PlaceOf(string tag) => tag.GetHashCode(StringComparison.Ordinal) & (_weakened.Length - 1);

    private sealed record Coding(string EncodingName, Func<Stream, Stream> Create) : ICompressionProvider
    {
        public bool SupportsFlush => true;

        public Stream CreateStream(Stream outputStream) => Create(outputStream);
    }
}
