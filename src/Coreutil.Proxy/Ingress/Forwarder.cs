using System.Net;
using System.Runtime.CompilerServices;
using System.Text;
using Coreutil.Core.Net;
using Coreutil.Proxy.Backends;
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

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<ForwarderError> SendAsync(HttpContext http, BackendPool pool)
    {
        Upgrades.Prepare(http.Request);
        var delivery = new Delivery(http, pool, TargetOf(http));
        using var client = new HttpMessageInvoker(delivery, disposeHandler: true);
        using var exchange = new Exchange(http, delivery);
        await _yarp.SendAsync(http, Exchange.Unchosen.OriginalString, client, _config, exchange);

        // YARP's result lacks an error that the exchange has found.
        var error = http.GetForwarderErrorFeature()?.Error ?? ForwarderError.None;
        delivery.IsComplete = error == ForwarderError.None;
        if (!delivery.IsComplete && delivery.Backend is { IsFrozen: true } && !http.Response.HasStarted)
        {
            http.Response.StatusCode = StatusCodes.Status504GatewayTimeout;
        }

        return error;
    }

    public void Dispose() => _services.Dispose();
}
