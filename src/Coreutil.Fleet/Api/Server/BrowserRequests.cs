using System.Net;
using Coreutil.Fleet.Registry.Records;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Protects the API from web pages that run in a browser with access to it. A foreign page cannot change anything. It also cannot read anything through a host
/// name that an attacker pointed to this machine (DNS rebinding). fleetd's own page can start, stop and restart units, and
/// drain machines. It cannot submit a unit, because another program may have served a page at the same local port before.
/// </summary>
internal static class BrowserRequests
{
    /// <summary>Returns why the request is refused, or null if it is allowed.</summary>
    public static string? Refuse(HttpRequest request)
    {
        bool isRead = request.Method is "GET" or "HEAD";
        bool isChangeByPage = !isRead && request.Headers.Origin.Count > 0;
        if (isChangeByPage && !IsOwnButton(request))
        {
            const string Rights = "it can only start, stop and restart units, and drain machines";
            return $"only fleetd's own web page can change anything, and {Rights} (Origin: {request.Headers.Origin})";
        }

        // A foreign page cannot read the answer, but it could occupy streams. Its links still work.
        if (request.Headers["Sec-Fetch-Site"] is ["cross-site" or "same-site"] && request.Headers["Sec-Fetch-Dest"] != "document")
        {
            return "other web pages cannot use this API";
        }

        string host = request.Host.Host;
        return (isChangeByPage || (isRead && IsBrowser(request))) && !request.IsHttps && host != "localhost" && !IPAddress.TryParse(host, out _)
            ? $"use the IP address of this machine or localhost in the browser, not {host}"
            : null;
    }

    /// <summary>Returns why a page may not ask for an operation of this kind, or null. A scale could bring a unit file.</summary>
    public static string? Refuse(HttpRequest request, OperationKind kind) =>
        request.Headers.Origin.Count == 0 || kind is OperationKind.Restart or OperationKind.Drain
            ? null
            : "a web page can only restart units and drain machines";

    public static bool IsBrowser(HttpRequest request) => request.Headers.UserAgent.ToString().StartsWith("Mozilla/", StringComparison.Ordinal);

    private static bool IsOwnButton(HttpRequest request) =>
        request.Headers.Origin == $"{request.Scheme}://{request.Host}"
        && request.Path.Value?.Split('/') is ["", "fleet", "v1", .. var resource]
        && resource is ["x-units", _, "start" or "stop"] or ["x-restarts" or "x-drained", _] or ["x-operations"];
}
