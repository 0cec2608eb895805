using System.Net;
using Coreutil.Core.Net;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Proxy.Ingress;

/// <summary>Tells the application who the client is. Only a trusted proxy may speak for another client.</summary>
internal static class ForwardedHeaders
{
    private const string For = "X-Forwarded-For";
    private const string Proto = "X-Forwarded-Proto";
    private const string RealIp = "X-Real-IP";

    /// <summary>Rewrites the headers of the request, and returns the client and whether it has used TLS.</summary>
    public static (IPAddress Client, bool IsSecure) Apply(HttpRequest request, IPAddress peer, RouteIndex index)
    {
        var headers = request.Headers;
        var client = FindClient(headers, peer, index);
        if (!index.Trusts(peer))
        {
            RemoveAll(headers);
        }
        else if (headers[Proto] != "https" && headers.GetCommaSeparatedValues(Proto) is [var first, ..])
        {
            // Each proxy of a chain may append its scheme. The first is the visitor's, and programs such as gunicorn accept no list.
            headers[Proto] = first.ToLowerInvariant();
        }

        headers[For] = client.ToString();
        headers[RealIp] = client.ToString();
        headers.TryAdd("X-Forwarded-Host", headers.Host);
        headers.TryAdd(Proto, request.Scheme);
        return (client, request.IsHttps || headers[Proto] is ["https" or "wss"]);
    }

    private static void RemoveAll(IHeaderDictionary headers)
    {
        List<string>? forged = null;
        foreach (var (name, _) in headers)
        {
            if (IsForwarded(name))
            {
                (forged ??= []).Add(name);
            }
        }

        for (int index = 0; index < forged?.Count; index++)
        {
            headers.Remove(forged[index]);
        }
    }

    /// <summary>Each proxy appends its caller, so all that stands before the first untrusted address may be forged.</summary>
    private static IPAddress FindClient(IHeaderDictionary headers, IPAddress peer, RouteIndex index)
    {
        string[] hops = headers.GetCommaSeparatedValues(For);
        for (int hop = hops.Length - 1; hop >= 0 && index.Trusts(peer) && IPEndPoint.TryParse(hops[hop], out var earlier); hop--)
        {
            peer = earlier.Address.Unmap();
        }

        return peer;
    }

    /// <summary>CGI and its heirs read an underscore like a dash.</summary>
    private static bool IsForwarded(string header)
    {
        string name = header.Replace('_', '-');
        return name.StartsWith("X-Forwarded-", StringComparison.OrdinalIgnoreCase)
            || name.Equals("Forwarded", StringComparison.OrdinalIgnoreCase)
            || name.Equals(RealIp, StringComparison.OrdinalIgnoreCase);
    }
}
