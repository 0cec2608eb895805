using System.Net;
using System.Text;
using Coreutil.Core.Net;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Sites;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Yarp.ReverseProxy.Forwarder;

namespace Coreutil.Proxy.Ingress;

/// <summary>Passes a request to an instance with YARP, and changes as little as HTTP allows.</summary>
internal sealed class Forwarder : IDisposable
{
    private readonly ServiceProvider _services = new ServiceCollection().AddLogging().AddHttpForwarder().BuildServiceProvider();
    private readonly IHttpForwarder _yarp;
    private readonly ForwarderRequestConfig _config;
    private readonly TextCompression _compression = new();

    public Forwarder(TimeSpan silenceTimeout)
    {
        _yarp = _services.GetRequiredService<IHttpForwarder>();
        _config = new()
        {
            Version = HttpVersion.Version11,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            ActivityTimeout = silenceTimeout,
        };
    }

    /// <summary>Returns the path and the query as the client has written them, except for bytes that only HTTP/2 can carry.</summary>
    public static string TargetOf(HttpContext http)
    {
        string target = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        if (!target.StartsWith('/'))
        {
            target = $"/{http.Request.Path.ToUriComponent().TrimStart('/')}{http.Request.QueryString}";
        }

        return RequestTarget.Encode(target, Encoding.Latin1);
    }

    /// <summary>A failure is left in the request's <see cref="IForwarderErrorFeature"/>.</summary>
    public Task SendAsync(HttpContext http, ServedRoute route, IPAddress client)
    {
        var visitor = new PoolClient(ClientCounts.ClientOf(client), http.Request.Headers.UserAgent.ToString(), route.Rule.HasAffinity);
        return route.Rule.Compresses ? CompressAsync(http, route, visitor) : ForwardAsync(http, route, visitor);
    }

    public void Dispose() => _services.Dispose();

    private Task CompressAsync(HttpContext http, ServedRoute route, PoolClient visitor) =>
        _compression.RunAsync(http, () => ForwardAsync(http, route, visitor));

    private async Task ForwardAsync(HttpContext http, ServedRoute route, PoolClient visitor)
    {
        Upgrades.Prepare(http.Request);
        var delivery = new Delivery(http, route.Pool, TargetOf(http), visitor);
        using var client = new HttpMessageInvoker(delivery, disposeHandler: true);
        using var exchange = new Exchange(http, route, delivery);
        var visit = route.Counts.Visits.Begin(http.Request, delivery);
        await _yarp.SendAsync(http, Exchange.Unchosen.OriginalString, client, _config, exchange);
        route.Counts.Visits.End(visit, http);

        // YARP's result lacks an error that the exchange has found.
        delivery.IsComplete = http.GetForwarderErrorFeature() is null;
        if (!delivery.IsComplete && delivery.Backend is { IsFrozen: true } && !http.Response.HasStarted)
        {
            http.Response.StatusCode = StatusCodes.Status504GatewayTimeout;
        }
    }
}
