using Coreutil.Core.Net;
using Coreutil.Proxy.Backends;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Proxy.Ingress;

/// <summary>
/// Brings one request to an instance, and holds the connection until the response has ended. It chooses the instance below YARP, which
/// sends each request only once.
/// </summary>
internal sealed class Delivery(HttpContext http, BackendPool pool, string target, PoolClient visitor) : HttpMessageHandler
{
    private bool _hasBody;
    private bool _isRepeatable;
    private BackendClient? _client;
    private Reuse _reuse;

    // The drain that waits for this request. Null for a stream.
    private BackendDrain? _drain;
    private long _numberInDrain;

    /// <summary>The instance of the latest attempt.</summary>
    public Backend? Backend { get; private set; }

    public bool HasResponse { get; private set; }

    public bool IsStream { get; private set; }

    /// <summary>The request and the response have both passed without an error.</summary>
    public bool IsComplete { get; set; }

    /// <summary>Lets the instance stop without waiting for this response. Returns the drain that ends the stream then.</summary>
    public BackendDrain BecomeStream()
    {
        CountIn(drain: null);
        IsStream = true;
        return Backend!.Drain;
    }

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        Upgrades.Offer(http, request);
        _hasBody = request.Content is not null && http.Features.GetRequiredFeature<IHttpRequestBodyDetectionFeature>().CanHaveBody;
        _isRepeatable = ReuseRules.IsRepeatable(request.Method, _hasBody);
        return pool.UseAsync(backend => SendToAsync(backend, request, cancellationToken), visitor, cancellationToken);
    }

    protected override void Dispose(bool disposing)
    {
        base.Dispose(disposing);
        CountIn(drain: null);
        if (_reuse == Reuse.Keep && IsComplete)
        {
            Backend!.IdleClients.Return(_client!);
        }
        else if (_reuse == Reuse.Reset)
        {
            _client!.Reset();
        }
        else
        {
            _client?.Dispose();
        }
    }

    private async Task<HttpResponseMessage> SendToAsync(Backend backend, HttpRequestMessage request, CancellationToken cancel)
    {
        Backend = backend;
        CountIn(backend.Drain);
        request.RequestUri = RequestTarget.ToUri(backend.Origin, target);
        var client = Use(backend.IdleClients.TryTake(_isRepeatable) ?? backend.CreateClient());
        HttpResponseMessage response;
        try
        {
            response = await client.SendAsync(request, cancel);
        }
        catch (HttpRequestException) when (_isRepeatable && client.MayHaveBeenIdle)
        {
            _isRepeatable = false;
            client = Use(backend.CreateClient());
            response = await client.SendAsync(request, cancel);
        }

        HasResponse = true;
        client.OnResponse(response);

        // Kestrel refuses such a phrase, which YARP would turn into the status 502.
        if (response.ReasonPhrase.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            response.ReasonPhrase = null;
        }

        _reuse = ReuseRules.After(request.Method, _hasBody, response, client.HasEarlyResponse);
        return response;
    }

    private BackendClient Use(BackendClient client)
    {
        _client?.Dispose();
        _client = client;
        return client;
    }

    private void CountIn(BackendDrain? drain)
    {
        long number = drain?.Enter() ?? 0;
        _drain?.Leave(_numberInDrain);
        (_drain, _numberInDrain) = (drain, number);
    }
}
