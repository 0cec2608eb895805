using System.Net;
using Coreutil.Core.Net;

namespace Coreutil.Tests.Core.Net;

public sealed class WebFileTests
{
    [Theory]
    [InlineData("http://a.test/x", 302, "http://b.test/y", "http://b.test/y")]
    [InlineData("http://a.test/x", 301, "https://b.test/y", "https://b.test/y")]
    [InlineData("https://a.test/x", 308, "/y", "https://a.test/y")]
    [InlineData("https://a.test/x", 302, "http://a.test/y", null)]
    [InlineData("http://a.test/x", 302, "ftp://a.test/y", null)]
    [InlineData("http://a.test/x", 201, "/y", null)]
    public void A_redirect_leads_only_to_https_or_from_http_to_http(string from, int status, string location, string? expected)
    {
        using var response = new HttpResponseMessage((HttpStatusCode)status);
        response.Headers.Location = new(location, UriKind.RelativeOrAbsolute);

        Assert.Equal(expected, WebFile.RedirectOf(response, new(from))?.AbsoluteUri);
    }
}
