using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;

namespace Coreutil.Proxy.Ingress;

/// <summary>Lets a client change to another protocol (RFC 9110, 7.8). YARP relays any, but offers only WebSockets and SPDY.</summary>
internal static class Upgrades
{
    /// <summary>These carry further requests, which would bypass the routes and could forge the forwarded headers.</summary>
    private static readonly string[] _carriersOfHttp = ["h2c", "h2", "HTTP", "TLS"];

    /// <summary>Removes the headers that YARP must not see.</summary>
    public static void Prepare(HttpRequest request)
    {
        // A WebSocket of HTTP/2 needs no key (RFC 8441, 5), and YARP adds its own for the instance.
        if (HttpMethods.IsConnect(request.Method))
        {
            request.Headers.Remove(HeaderNames.SecWebSocketKey);
        }

        if (request.Headers.Upgrade.Count > 0 && request.Headers.GetCommaSeparatedValues(HeaderNames.Upgrade).Any(CarriesHttp))
        {
            request.Headers.Remove(HeaderNames.Upgrade);
        }
    }

    /// <summary>Passes the client's offer on, unless YARP has done so.</summary>
    public static void Offer(HttpContext http, HttpRequestMessage request)
    {
        var protocols = http.Request.Headers.Upgrade;
        if (protocols.Count > 0 && !IsOffered(request) && http.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true })
        {
            request.Headers.TryAddWithoutValidation(HeaderNames.Connection, HeaderNames.Upgrade);
            request.Headers.TryAddWithoutValidation(HeaderNames.Upgrade, protocols.ToString());
        }
    }

    public static bool IsOffered(HttpRequestMessage request) => request.Headers.NonValidated.Contains(HeaderNames.Upgrade);

    private static bool CarriesHttp(string protocol) =>
        _carriersOfHttp.Intersect(protocol.Split('/', ' ', '\t', ';', ','), StringComparer.OrdinalIgnoreCase).Any();
}
