using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text;
using Coreutil.Core.Net;
using Coreutil.Proxy.Backends;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Net.Http.Headers;
using Yarp.ReverseProxy.Forwarder;

namespace Coreutil.Proxy.Ingress;

/// <summary>Passes a request to an instance with YARP, and changes as little as HTTP allows.</summary>
internal sealed class Forwarder : IDisposable
{
    private static readonly Uri _unchosen = new("http://instance.invalid");
    private static readonly HttpRequestOptionsKey<Exchange> _exchange = new(nameof(Exchange));
    private static readonly ForwarderRequestConfig _config = new()
    {
        Version = HttpVersion.Version11,
        VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        ActivityTimeout = TimeSpan.FromHours(1),
    };

    private readonly ServiceProvider _services = new ServiceCollection().AddLogging().AddHttpForwarder().BuildServiceProvider();
    private readonly IHttpForwarder _yarp;
    private readonly HttpMessageInvoker _client = new(new Balancer(new SocketsHttpHandler
    {
        UseProxy = false,
        UseCookies = false,
        AllowAutoRedirect = false,
        ActivityHeadersPropagator = null,
        RequestHeaderEncodingSelector = (_, _) => Encoding.Latin1,
        ResponseHeaderEncodingSelector = (_, _) => Encoding.Latin1,

        // A request is lost if it meets a connection that the server is closing. gunicorn does that after two idle seconds.
        PooledConnectionIdleTimeout = TimeSpan.FromMilliseconds(800),
        ConnectCallback = async (context, _) => await ExchangeOf(context.InitialRequestMessage).ConnectAsync(context.DnsEndPoint),
    }));

    public Forwarder() => _yarp = _services.GetRequiredService<IHttpForwarder>();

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
        using var exchange = new Exchange(pool, TargetOf(http));
        var error = await _yarp.SendAsync(http, _unchosen.OriginalString, _client, _config, exchange);
        if (error != ForwarderError.None && exchange.IsFrozen && !http.Response.HasStarted)
        {
            http.Response.StatusCode = StatusCodes.Status504GatewayTimeout;
        }

        return error;
    }

    public void Dispose()
    {
        _client.Dispose();
        _services.Dispose();
    }

    private static Exchange ExchangeOf(HttpRequestMessage request) =>
        request.Options.TryGetValue(_exchange, out var exchange) ? exchange : throw new InvalidOperationException("a foreign request");

    /// <summary>Chooses the instance below YARP, which sends each request only once.</summary>
    private sealed class Balancer(HttpMessageHandler sockets) : DelegatingHandler(sockets)
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            var exchange = ExchangeOf(request);
            return exchange.Pool.UseAsync(
                backend => base.SendAsync(exchange.Direct(request, backend), cancellationToken), cancellationToken);
        }
    }

    private sealed class Exchange(BackendPool pool, string target) : HttpTransformer, IDisposable
    {
        private Backend? _backend;

        // The drain that waits for this request. Null for a stream.
        private BackendDrain? _drain;
        private CancellationTokenRegistration _abort;

        public BackendPool Pool => pool;

        public bool IsFrozen => _backend?.IsFrozen == true;

        public HttpRequestMessage Direct(HttpRequestMessage request, Backend backend)
        {
            // .NET repeats a request without content if its connection ends before the answer.
            if (request.Method == HttpMethod.Post || request.Method == HttpMethod.Patch)
            {
                request.Content ??= new ByteArrayContent([]);
            }

            _backend = backend;
            CountIn(backend.Drain);
            request.RequestUri = RequestTarget.ToUri(backend.Origin, target);
            return request;
        }

        /// <summary>The request may have gone on to another instance, whose connection must not join the pool of this address.</summary>
        public Task<NetworkStream> ConnectAsync(DnsEndPoint address)
        {
            if (_backend is not { } backend || !backend.IsAt(address))
            {
                throw new UnreachableException();
            }

            return backend.IsFrozen ? throw new IOException("the instance reads no requests") : backend.ConnectAsync();
        }

        public override ValueTask TransformRequestAsync(
            HttpContext httpContext, HttpRequestMessage proxyRequest, string destinationPrefix, CancellationToken cancellationToken)
        {
            proxyRequest.RequestUri = _unchosen;
            proxyRequest.Options.Set(_exchange, this);
            return base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);
        }

        public override async ValueTask<bool> TransformResponseAsync(
            HttpContext httpContext, HttpResponseMessage? proxyResponse, CancellationToken cancellationToken)
        {
            if (proxyResponse is null)
            {
                return false;
            }

            await base.TransformResponseAsync(httpContext, proxyResponse, cancellationToken);
            var response = httpContext.Response;

            // YARP drops this header, but only the application can know whether its host is ready for it.
            if (proxyResponse.Headers.NonValidated.TryGetValues(HeaderNames.StrictTransportSecurity, out var policy))
            {
                response.Headers.StrictTransportSecurity = policy.ToString();
            }

            // Kestrel would turn this common mistake into the status 500.
            if (response.StatusCode is StatusCodes.Status204NoContent or StatusCodes.Status205ResetContent)
            {
                response.ContentLength = null;
                return false;
            }

            if (response.ContentType?.StartsWith("text/event-stream", StringComparison.OrdinalIgnoreCase) == true)
            {
                await BeginEventStreamAsync(httpContext.Request, proxyResponse, cancellationToken);
                await response.Body.FlushAsync(cancellationToken);
            }
            else if (proxyResponse.StatusCode == HttpStatusCode.SwitchingProtocols)
            {
                CountIn(drain: null);
                _abort = _backend!.Drain.StreamsEnd.Register(httpContext.Abort);
            }

            return true;
        }

        public void Dispose()
        {
            CountIn(drain: null);
            _abort.Dispose();
        }

        /// <summary>A client can open only a GET again. The events of a POST are its one response, so it remains a request.</summary>
        private async Task BeginEventStreamAsync(HttpRequest request, HttpResponseMessage response, CancellationToken cancel)
        {
            if (HttpMethods.IsGet(request.Method))
            {
                CountIn(drain: null);
                var events = await response.Content.ReadAsStreamAsync(cancel);
                response.Content = new StreamContent(new EventStreamBody(events, _backend!.Drain));
            }
        }

        private void CountIn(BackendDrain? drain)
        {
            drain?.CountRequests(+1);
            _drain?.CountRequests(-1);
            _drain = drain;
        }
    }
}
