using System.Net;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Sites;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;
using Yarp.ReverseProxy.Forwarder;

namespace Coreutil.Proxy.Ingress;

/// <summary>Corrects what YARP makes of one request and its response.</summary>
internal sealed class Exchange(HttpContext http, ServedRoute route, Delivery delivery) : HttpTransformer, IDisposable
{
    private CancellationTokenRegistration _abort;
    private CancellationTokenRegistration _abortAtClosing;

    /// <summary>YARP wants an address before the instance is chosen.</summary>
    public static Uri Unchosen { get; } = new("http://instance.invalid");

    public override ValueTask TransformRequestAsync(
        HttpContext httpContext, HttpRequestMessage proxyRequest, string destinationPrefix, CancellationToken cancellationToken)
    {
        proxyRequest.RequestUri = Unchosen;

        // YARP drops this header, although browsers mean it for the program.
        if (http.Request.Headers.UpgradeInsecureRequests is { Count: > 0 } wish)
        {
            proxyRequest.Headers.TryAddWithoutValidation(HeaderNames.UpgradeInsecureRequests, (IEnumerable<string>)wish);
        }

        // The connection is not kept after HEAD, so the instance may close it in order.
        if (proxyRequest.Method == HttpMethod.Head)
        {
            proxyRequest.Headers.ConnectionClose = true;
        }

        return base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);
    }

    /// <summary>Returns whether YARP copies the body. An exception becomes the status 502.</summary>
    public override async ValueTask<bool> TransformResponseAsync(
        HttpContext httpContext, HttpResponseMessage? proxyResponse, CancellationToken cancellationToken)
    {
        if (proxyResponse is null)
        {
            return false;
        }

        MergeEqualLengths(proxyResponse);
        await base.TransformResponseAsync(httpContext, proxyResponse, cancellationToken);
        var response = http.Response;

        // YARP drops this header, but only the application can know whether its host is ready for it.
        if (proxyResponse.Headers.NonValidated.TryGetValues(HeaderNames.StrictTransportSecurity, out var policies))
        {
            response.Headers.StrictTransportSecurity = policies.Count == 1 ? new(policies.ToString()) : new([.. policies]);
        }

        route.SetHeaders(response);
        if (route.Rule.Compresses && response.StatusCode == StatusCodes.Status304NotModified)
        {
            TextCompression.AdjustNotModified(http);
        }

        // Kestrel would turn this common mistake into the status 500.
        if (response.StatusCode is StatusCodes.Status204NoContent or StatusCodes.Status205ResetContent)
        {
            response.ContentLength = null;
            return false;
        }

        if (proxyResponse.StatusCode == HttpStatusCode.SwitchingProtocols)
        {
            BeginTunnel(proxyResponse.RequestMessage!);
        }
        else if (response.ContentType?.StartsWith("text/event-stream", StringComparison.OrdinalIgnoreCase) == true)
        {
            await BeginEventStreamAsync(proxyResponse, cancellationToken);
        }
        else if (response.ContentLength is null)
        {
            return await WaitForBodyAsync(proxyResponse, cancellationToken);
        }

        return true;
    }

    public void Dispose()
    {
        _abort.Dispose();
        _abortAtClosing.Dispose();
    }

    /// <summary>RFC 9110, 8.6 allows this. Kestrel refuses the lengths that remain several.</summary>
    private static void MergeEqualLengths(HttpResponseMessage response)
    {
        var headers = response.Content.Headers;
        bool isRepeated = headers.NonValidated.TryGetValues(HeaderNames.ContentLength, out var lengths) && lengths.Count > 1;
        if (isRepeated && lengths.Distinct().Count() == 1 && headers.ContentLength is { } length)
        {
            headers.ContentLength = length;
        }
    }

    private void BeginTunnel(HttpRequestMessage request)
    {
        if (!Upgrades.IsOffered(request))
        {
            throw new InvalidDataException("the instance has answered 101 to a request without Upgrade");
        }

        _abort = BecomeStream().StreamsEnd.Register(http.Abort);
    }

    private BackendDrain BecomeStream()
    {
        _abortAtClosing = route.Door.Closing.Register(http.Abort);
        return delivery.BecomeStream();
    }

    /// <summary>A client can open only a GET again. The events of a POST are its one response, so it remains a request.</summary>
    private async Task BeginEventStreamAsync(HttpResponseMessage response, CancellationToken cancel)
    {
        if (HttpMethods.IsGet(http.Request.Method))
        {
            var events = await response.Content.ReadAsStreamAsync(cancel);
            response.Content = new StreamContent(new EventStreamBody(events, BecomeStream()));
        }

        await http.Response.Body.FlushAsync(cancel);
    }

    /// <summary>Sends the headers ahead unless the body is there, in which case one packet takes both. False: the body is broken.</summary>
    private async ValueTask<bool> WaitForBodyAsync(HttpResponseMessage response, CancellationToken cancel)
    {
        var body = await response.Content.ReadAsStreamAsync(cancel);
        var arrival = body.ReadAsync(Memory<byte>.Empty, cancel);
        try
        {
            if (!arrival.IsCompleted)
            {
                await http.Response.Body.FlushAsync(cancel);
            }

            _ = await arrival;
            return true;
        }
        catch (Exception error) when (http.Response.HasStarted)
        {
            // YARP would try to send a status. Only an abort still tells the client.
            http.Features.Set<IForwarderErrorFeature>(new BodyError(ForwarderError.ResponseBodyDestination, error));
            http.Abort();
            return false;
        }
    }

    private sealed record BodyError(ForwarderError Error, Exception? Exception) : IForwarderErrorFeature;
}
