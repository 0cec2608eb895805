using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Net;
using Coreutil.Fleet.Dashboard;
using Coreutil.Fleet.Registry.Records;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Protects the API from web pages that run in a browser with access to it. It reads only headers that a page can neither set nor remove.
/// A unix socket has no page, because a browser reaches it only through a forwarded port, which gives root's rights to all local users.
/// </summary>
internal static class BrowserRequests
{
    private const string NoPage = "this socket serves no web page: close the forwarded port, and run 'fleetctl dashboard'";

    /// <summary>Returns why the request is refused, or null if it is allowed.</summary>
    public static string? Refuse(HttpRequest request)
    {
        bool isChangeByPage = request.Method is not ("GET" or "HEAD") && request.Headers.Origin.Count > 0;
        bool isOnSocket = request.HttpContext.Features.Get<IConnectionSocketFeature>()?.Socket.AddressFamily == AddressFamily.Unix;
        if (isOnSocket && (isChangeByPage || WebPage.IsWanted(request)))
        {
            return NoPage;
        }

        if (isChangeByPage && !IsOwnButton(request))
        {
            return $"only fleetd's own web page can change anything, and {PageRoutes.Rights} (Origin: {request.Headers.Origin})";
        }

        // A foreign page cannot read the answer, but it could occupy streams. Its links still work.
        if (request.Headers["Sec-Fetch-Site"] is ["cross-site" or "same-site"] && request.Headers["Sec-Fetch-Dest"] != "document")
        {
            return "other web pages cannot use this API";
        }

        return request.IsHttps ? null : RefuseHost(request, isChangeByPage, isOnSocket);
    }

    /// <summary>Returns why a page may not ask for an operation of this kind, or null.</summary>
    public static string? Refuse(HttpRequest request, OperationKind kind) =>
        request.Headers.Origin.Count == 0 || PageRoutes.MayBegin(kind) ? null : PageRoutes.Rights;

    /// <summary>Clients on the network may use any name for this machine, so there only the changes of a page are judged.</summary>
    private static string? RefuseHost(HttpRequest request, bool isChangeByPage, bool isOnSocket)
    {
        string host = request.Host.Host;
        if (isChangeByPage && host != "localhost" && !IPAddress.TryParse(host, out _))
        {
            return $"use the IP address of this machine or localhost in the browser, not {host}";
        }

        bool isLocal = isOnSocket || LoopbackHost.IsLoopback(request.HttpContext.Connection.LocalIpAddress);
        return isLocal && LoopbackHost.IsForeign(host)
            ? $"the host name {host} does not belong to this machine: use the IP address or localhost, "
                + $"or add the line '127.0.0.1 {host}' to /etc/hosts of fleetd's machine"
            : null;
    }

    private static bool IsOwnButton(HttpRequest request) =>
        request.Headers.Origin == $"{request.Scheme}://{request.Host}"
        && request.Path.Value?.Split('/') is ["", "fleet", "v1", .. var resource]
        && PageRoutes.Has(request.Method, resource);
}
