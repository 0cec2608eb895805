using Coreutil.Proxy.Sites;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Proxy;

// docs/reference/sites.md, "Compression". IngressCompressionTests has the bytes.
public sealed class TextCompressionTests
{
    private readonly TextCompression _compression = new();
    private readonly DefaultHttpContext _http = new();

    // RFC 9110, 12.5.3
    [Theory]
    [InlineData("*", "br")]
    [InlineData("GZIP", "gzip")]
    [InlineData("*, br;q=0", "gzip")]
    [InlineData("*, br;q=0.5", "gzip")]
    [InlineData("gzip, *;q=0", "gzip")]
    [InlineData("gzip;q=0.1", "gzip")]
    [InlineData("identity, gzip", "gzip")]
    [InlineData("identity, gzip;q=0.5", null)]
    [InlineData("br;q=0, gzip;q=0, *", null)]
    [InlineData("*;q=0", null)]
    [InlineData("", null)]
    [InlineData(";=", null)]
    public void The_highest_weight_wins_and_a_star_stands_only_for_unnamed_codings(string accepted, string? expected)
    {
        _http.Request.Headers.AcceptEncoding = accepted;

        Assert.Equal(expected, _compression.GetCompressionProvider(_http)?.EncodingName);
    }

    [Theory]
    [InlineData("Application/JSON; charset=utf-8", 512, true)]
    [InlineData("application/json", 511, false)]
    [InlineData("image/svg+xml", 512, true)]
    [InlineData("application/epub+zip", 512, false)]
    [InlineData(null, 512, false)]
    public void Only_text_of_some_length_is_compressed(string? type, long length, bool isCompressed)
    {
        (_http.Response.ContentType, _http.Response.ContentLength) = (type, length);

        Assert.Equal(isCompressed, _compression.ShouldCompressResponse(_http));
    }

    [Theory]
    [InlineData(206, null)]
    [InlineData(304, null)]
    [InlineData(416, "bytes */9")]
    public void An_answer_about_the_bytes_of_the_program_is_not_compressed(int status, string? range)
    {
        (_http.Response.ContentType, _http.Response.StatusCode) = ("text/plain", status);
        _http.Response.Headers.ContentRange = range;

        Assert.False(_compression.ShouldCompressResponse(_http));
    }

    [Theory]
    [InlineData("HEAD")]
    [InlineData("CONNECT")]
    public void Neither_a_head_nor_a_tunnel_is_compressed(string method)
    {
        _http.Request.Method = method;

        Assert.False(_compression.CheckRequestAcceptsCompression(_http));
    }

    [Fact]
    public void A_304_without_vary_does_not_replace_that_of_the_cache()
    {
        TextCompression.AdjustNotModified(_http);

        Assert.Empty(_http.Response.Headers);
    }
}
