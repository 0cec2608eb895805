using System.Net;
using Coreutil.Proxy.Ingress;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress-http.md, "Connections to the program".
public sealed class ReuseRulesTests
{
    [Theory]
    [InlineData("HEAD")]
    [InlineData("OPTIONS")]
    [InlineData("TRACE")]
    public void A_safe_request_without_a_body_may_be_repeated(string method) =>
        Assert.True(ReuseRules.IsRepeatable(new(method), hasBody: false));

    [Theory]
    [InlineData(true, 200, 9, "Keep")]
    [InlineData(false, 404, 9, "Keep")]
    [InlineData(false, 304, 0, "Keep")]
    [InlineData(true, 400, 0, "Reset")]
    [InlineData(false, 205, 1, "Reset")]
    [InlineData(false, 101, 0, "Close")]
    public void A_connection_is_kept_only_if_no_more_bytes_can_follow(bool hasBody, int status, long length, string reuse)
    {
        using var response = new HttpResponseMessage((HttpStatusCode)status) { Content = { Headers = { ContentLength = length } } };

        Assert.Equal(reuse, $"{ReuseRules.After(HttpMethod.Post, hasBody, response, isEarly: false)}");
    }
}
