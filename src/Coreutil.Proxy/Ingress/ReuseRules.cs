using System.Net;

namespace Coreutil.Proxy.Ingress;

/// <summary>What becomes of the connection to an instance after a response.</summary>
internal enum Reuse
{
    /// <summary>It is closed in order, so the instance can still read the rest of an upload.</summary>
    Close,
    Reset,
    Keep,
}

/// <summary>Decides which request may be sent again, and which connection may carry the request of another visitor.</summary>
internal static class ReuseRules
{
    /// <summary>The method must be idempotent (RFC 9110, 9.2.2, and RFC 4918, 9.1). A body is not kept, so it cannot be repeated.</summary>
    public static bool IsRepeatable(HttpMethod method, bool hasBody) =>
        !hasBody && method.Method is "GET" or "HEAD" or "OPTIONS" or "TRACE" or "PUT" or "DELETE" or "PROPFIND";

    /// <summary>A connection is not kept if more bytes may follow, because they would count as the next visitor's response.</summary>
    public static Reuse After(HttpMethod method, bool hasBody, HttpResponseMessage response, bool isEarly)
    {
        // .NET would keep a connection of HTTP/1.0, although its server closes it.
        if (response.Version == HttpVersion.Version10 || response.StatusCode == HttpStatusCode.SwitchingProtocols)
        {
            return Reuse.Close;
        }

        // A simple server takes a body that it has not read for the next request, and answers that too.
        bool mayIgnoreBody = response.StatusCode >= HttpStatusCode.BadRequest || method == HttpMethod.Get;
        if (hasBody && mayIgnoreBody)
        {
            return Reuse.Reset;
        }

        if (isEarly)
        {
            return Reuse.Close;
        }

        return method == HttpMethod.Head || DeclaresForbiddenBody(response) ? Reuse.Reset : Reuse.Keep;
    }

    private static bool DeclaresForbiddenBody(HttpResponseMessage response) =>
        response.StatusCode is HttpStatusCode.NoContent or HttpStatusCode.ResetContent or HttpStatusCode.NotModified
        && (response.Content.Headers.ContentLength > 0 || response.Headers.TransferEncodingChunked == true);
}
