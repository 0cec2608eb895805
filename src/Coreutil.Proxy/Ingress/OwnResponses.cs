using System.Text;
using Coreutil.Proxy.Backends;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Proxy.Ingress;

/// <summary>Writes the responses that come from the ingress itself, and not from an instance.</summary>
internal static class OwnResponses
{
    private const string SecondsOfMaintenance = "60";
    private const string SecondsOfOutage = "10";

    public static Task TellMaintenanceAsync(HttpContext http, ServedRoute route)
    {
        http.Response.Headers.RetryAfter = SecondsOfMaintenance;
        return TellErrorAsync(http, route, StatusCodes.Status503ServiceUnavailable, "This site is closed for maintenance.\n");
    }

    /// <summary>Answers a request that no instance has answered.</summary>
    public static Task TellFailureAsync(HttpContext http, ServedRoute route)
    {
        if (http.Response.HasStarted)
        {
            return Task.CompletedTask;
        }

        if (http.RequestAborted.IsCancellationRequested)
        {
            http.Response.StatusCode = StatusCodes.Status499ClientClosedRequest;
            return Task.CompletedTask;
        }

        if (http.GetForwarderErrorFeature() is null or { Exception: UnreachableException })
        {
            http.Response.Headers.RetryAfter = SecondsOfOutage;
            return TellErrorAsync(http, route, StatusCodes.Status503ServiceUnavailable, "No instance of this service is healthy.\n");
        }

        return TellErrorAsync(http, route, http.Response.StatusCode, "The request has ended without an answer of the service.\n");
    }

    public static Task RefuseAsync(HttpContext http, ServedRoute route, int status, string text, string type = "text/plain")
    {
        http.Response.StatusCode = status;
        route.SetHeaders(http.Response);
        return WriteAsync(http, status, text, type);
    }

    public static Task WriteAsync(HttpContext http, int status, string text, string type = "text/plain")
    {
        http.Response.StatusCode = status;
        http.Response.ContentType = type;
        http.Response.ContentLength = Encoding.UTF8.GetByteCount(text);
        return http.Response.WriteAsync(text);
    }

    /// <summary>A status below 500 is a mistake of the client, such as a broken upload, so the page does not fit it.</summary>
    private static Task TellErrorAsync(HttpContext http, ServedRoute route, int status, string text) =>
        route.ErrorPage is { } page && status >= StatusCodes.Status500InternalServerError
            ? RefuseAsync(http, route, status, page, "text/html; charset=utf-8")
            : RefuseAsync(http, route, status, text);
}
