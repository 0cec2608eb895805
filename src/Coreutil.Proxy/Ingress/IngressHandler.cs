using System.Net;
using System.Text;
using Coreutil.Core.Go;
using Coreutil.Core.Net;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Sites;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using static Coreutil.Proxy.Ingress.OwnResponses;

namespace Coreutil.Proxy.Ingress;

/// <summary>Answers one request of a client: a challenge, a redirect, a refusal, or the answer of an instance.</summary>
internal sealed class IngressHandler(Forwarder forwarder, int httpsPort, Action<string> log, TimeProvider time)
{
    private const string ChallengePath = "/.well-known/acme-challenge/";
    private const int UsualHttpsPort = 443;
    private readonly PasswordGate _gate = new(time);

    /// <param name="obstacle">Null if the ingress is ready.</param>
    public static Task TellReadinessAsync(HttpContext http, string? obstacle)
    {
        http.Response.Headers.CacheControl = "no-store";
        int status = obstacle is null ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        return WriteAsync(http, status, obstacle ?? "Ready.\n");
    }

    public async Task AnswerAsync(HttpContext http, RouteIndex index)
    {
        long begun = time.GetTimestamp();
        using var paced = ClientPace.Begin(http);
        var request = http.Request;

        // HttpRequest.Host would decode punycode.
        var address = new HostString(request.Headers.Host.ToString());
        string host = address.Host.TrimEnd('.');
        var route = index.Find(host, PathOf(http));
        var counts = route?.Counts;
        var (client, isSecure) = ForwardedHeaders.Apply(request, http.Connection.RemoteIpAddress!.Unmap(), index);
        if (route is not { Rule.GetsChallenges: true } && FindKeyAuthorization(request, index) is { } authorization)
        {
            await WriteAsync(http, StatusCodes.Status200OK, authorization);
        }
        else if (route is null && request.Path.Value == IngressMark.ReadyPath)
        {
            await TellReadinessAsync(http, index.Table);
        }
        else if (route is null || !BeginsWith(Forwarder.TargetOf(http), route.Rule.Prefix))
        {
            await WriteAsync(http, StatusCodes.Status404NotFound, "No route has this address.\n");
        }
        else if (route.Rule.RedirectsTo is not null || (!isSecure && !route.Rule.AllowsHttp))
        {
            route.SetHeaders(http.Response);
            string origin = OriginOfRedirect(route.Rule, host, address.Port, isSecure);
            http.Response.Redirect(origin + Forwarder.TargetOf(http), permanent: true, preserveMethod: true);
        }
        else if (await CheckPasswordAsync(http, index, route, client) is var (status, text))
        {
            await RefuseAsync(http, route, status, text);
        }
        else if (!route.Door.TryEnter())
        {
            // Whoever watches the counts would take these responses for an outage.
            counts = null;
            await TellMaintenanceAsync(http, route);
        }
        else
        {
            try
            {
                await ServeAsync(http, route, client);
            }
            finally
            {
                route.Door.Leave();
            }
        }

        var duration = time.GetElapsedTime(begun);
        counts?.Add(http.Response.StatusCode, duration);
        if (index.Table.LogsRequests)
        {
            // The query is left out, because it may have a token.
            string target = GoQuote.Quote($"{request.Method} {request.Scheme}://{host}{Forwarder.TargetOf(http).Split('?')[0]}");
            string error = http.GetForwarderErrorFeature()?.Exception?.GetBaseException() is { } cause ? GoQuote.Quote(cause.Message) : "";
            log($"{client} {target} {http.Response.StatusCode} {(long)duration.TotalMilliseconds}ms {error}".TrimEnd());
        }
    }

    private static Task TellReadinessAsync(HttpContext http, ProxyTable table)
    {
        if (table.IsDrained)
        {
            return TellReadinessAsync(http, "This machine is drained.\n");
        }

        if (table.Obstacle is { } obstacle)
        {
            return TellReadinessAsync(http, $"{obstacle}\n");
        }

        http.Response.Headers[IngressMark.Header] = table.Mark;
        return TellReadinessAsync(http, obstacle: null);
    }

    /// <summary>
    /// The answer follows from the token and the account (RFC 8555, 8.3), so no ingress needs the order. It need not know the host either,
    /// which it would not while its fleetd is away. The answer is of use only to the holder of the account's key.
    /// </summary>
    private static string? FindKeyAuthorization(HttpRequest request, RouteIndex index)
    {
        string path = request.Path.Value ?? "";
        if (index.Table.Thumbprint is not { } thumbprint || !path.StartsWith(ChallengePath, StringComparison.Ordinal))
        {
            return null;
        }

        string token = path[ChallengePath.Length..];
        bool isToken = token.Length > 0 && token.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_');
        return isToken ? $"{token}.{thumbprint}" : null;
    }

    /// <summary>Returns the path that the program will see. Kestrel decodes UTF-8 only if the client has percent-encoded it.</summary>
    private static PathString PathOf(HttpContext http)
    {
        var target = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget.AsSpan();
        int query = target.IndexOf('?');
        if (Ascii.IsValid(query < 0 ? target : target[..query]))
        {
            return http.Request.Path;
        }

        // A URL resolves the dots, as Kestrel does.
        var url = new Uri(Exchange.Unchosen.OriginalString + Forwarder.TargetOf(http));
        return PathString.FromUriComponent(url.AbsolutePath);
    }

    /// <summary>The target passes unchanged, and a program that resolves no dots would take /admin/../api for a part of /admin.</summary>
    private static bool BeginsWith(string target, string prefix) => prefix.Length == 0
        || new PathString(Uri.UnescapeDataString(target.Split('?')[0])).StartsWithSegments(new(prefix), StringComparison.Ordinal);

    private async Task ServeAsync(HttpContext http, ServedRoute route, IPAddress client)
    {
        if (!route.Pool.IsDown)
        {
            await forwarder.SendAsync(http, route, client);
            if (http.GetForwarderErrorFeature() is null)
            {
                return;
            }
        }

        await TellFailureAsync(http, route);
    }

    private ValueTask<(int Status, string Text)?> CheckPasswordAsync(
        HttpContext http, RouteIndex index, ServedRoute route, IPAddress client)
    {
        var guards = index.FindGuards(route, Forwarder.TargetOf(http));
        return guards.Length == 0 ? default : _gate.JudgeAsync(http, guards, $"{ClientCounts.ClientOf(client)}");
    }

    private string OriginOfRedirect(ProxyRoute rule, string host, int? port, bool isSecure)
    {
        if (!isSecure && !rule.AllowsHttp)
        {
            // A client that has reached another port as port 80 has come through a mapping, which then covers 443 too.
            port = port is null || httpsPort == UsualHttpsPort ? null : httpsPort;
            isSecure = true;
        }

        string origin = $"{(isSecure ? "https" : "http")}://{rule.RedirectsTo ?? host.ToLowerInvariant()}";
        return port is null ? origin : $"{origin}:{port}";
    }
}
