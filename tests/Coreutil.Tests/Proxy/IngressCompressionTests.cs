using System.IO.Compression;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Proxy;

// docs/reference/sites.md, "Compression".
public sealed class IngressCompressionTests : IAsyncDisposable
{
    private static readonly string _text = new('a', 2000);
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData("gzip", "gzip")]
    [InlineData("gzip, deflate, br, zstd", "br")]
    [InlineData("gzip, br;q=0", "gzip")]
    [InlineData("zstd", null)]
    [InlineData(null, null)]
    [InlineData("br;q=0,*", "gzip")]
    public async Task Text_gets_the_best_encoding_that_the_client_accepts(string? accepted, string? expected)
    {
        using var client = await StartAsync(version: 2, accepted, response => response.WriteAsync(_text));

        using var answer = await client.GetAsync("/", ProxyBench.Cancel);

        Assert.Equal(expected, answer.Content.Headers.ContentEncoding.SingleOrDefault());
        Assert.Equal(["Accept-Encoding"], answer.Headers.Vary);
        Assert.Equal(expected is null ? (false, 1) : (true, 0), (answer.Headers.ETag!.IsWeak, answer.Headers.AcceptRanges.Count));
        using var body = new StreamReader(await DecodeAsync(answer, expected));
        Assert.Equal(_text, await body.ReadToEndAsync(ProxyBench.Cancel));
    }

    [Theory]
    [InlineData(206, "Content-Range", "bytes 0-1999/5000")]
    [InlineData(200, "Content-Encoding", "zstd")]
    [InlineData(200, "Content-Type", "image/png")]
    [InlineData(200, "Content-Type", "text/event-stream")]
    [InlineData(200, "Cache-Control", "public, no-transform")]
    public async Task Other_responses_pass_unchanged(int status, string header, string value)
    {
        using var client = await StartAsync(version: 1, "gzip", response =>
        {
            response.StatusCode = status;
            response.Headers[header] = value;
            return response.WriteAsync(_text);
        });

        using var answer = await client.GetAsync("/", ProxyBench.Cancel);

        Assert.Equal(_text, await answer.Content.ReadAsStringAsync(ProxyBench.Cancel));
        Assert.False(answer.Headers.ETag!.IsWeak);
    }

    [Theory]
    [InlineData(1, "gzip")]
    [InlineData(2, "gzip")]
    [InlineData(2, "br")]
    public async Task A_stream_is_not_held_back_and_its_break_is_no_end(int version, string encoding)
    {
        var received = new TaskCompletionSource();
        using var client = await StartAsync(version, encoding, async response =>
        {
            await response.WriteAsync("first");
            await received.Task;
            response.HttpContext.Abort();
        });

        using var answer = await client.GetAsync("/", HttpCompletionOption.ResponseHeadersRead, ProxyBench.Cancel);
        await using var body = await DecodeAsync(answer, encoding);
        byte[] first = new byte[5];
        await body.ReadExactlyAsync(first, ProxyBench.Cancel).AsTask().WaitAsync(TimeSpan.FromMinutes(1), ProxyBench.Cancel);
        received.SetResult();

        Assert.Equal("first", Encoding.ASCII.GetString(first));
        await Assert.ThrowsAnyAsync<IOException>(() => body.ReadAsync(first, ProxyBench.Cancel).AsTask());
    }

    [Theory]
    [InlineData("W/\"1\"", "Origin")]
    [InlineData("\"1\"", "Origin, Accept-Encoding")]
    public async Task A_304_keeps_the_tag_and_the_vary_of_the_cached_response(string tag, string vary)
    {
        using var client = await StartAsync(version: 2, "gzip", response =>
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            response.Headers.Vary = vary;
            return Task.CompletedTask;
        });
        client.DefaultRequestHeaders.Add("If-None-Match", tag);

        using var answer = await client.GetAsync("/", ProxyBench.Cancel);

        Assert.Equal(tag, $"{answer.Headers.ETag}");
        Assert.Equal(["Origin", "Accept-Encoding"], answer.Headers.Vary);
    }

    private static async Task<Stream> DecodeAsync(HttpResponseMessage answer, string? encoding)
    {
        var body = await answer.Content.ReadAsStreamAsync(ProxyBench.Cancel);
        return encoding switch
        {
            "gzip" => new GZipStream(body, CompressionMode.Decompress),
            "br" => new BrotliStream(body, CompressionMode.Decompress),
            _ => body,
        };
    }

    private async Task<HttpClient> StartAsync(int version, string? accepted, Func<HttpResponse, Task> respond)
    {
        string instance = await _bench.ServeAsync(http =>
        {
            http.Response.ContentType = "text/html; charset=utf-8";
            http.Response.Headers.ETag = "\"1\"";
            http.Response.Headers.AcceptRanges = "bytes";
            return respond(http.Response);
        });
        await _bench.StartAsync(new([ProxyBench.TableOf(instance).Routes[0] with { Compresses = true }], []));
        var client = _bench.NewClient(version);
        if (accepted is not null)
        {
            client.DefaultRequestHeaders.Add("Accept-Encoding", accepted);
        }

        return client;
    }
}
