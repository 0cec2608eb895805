using System.Globalization;
using System.Net;
using Coreutil.Core.Metrics;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Api.V2;
using Coreutil.Etcd.Server.Api.V3;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Proxy;

/// <summary>
/// Forwards each request to the endpoints until one answers, with any status. The body is kept in memory, so that it can be sent to the next endpoint. Each
/// part of an answer is forwarded as soon as it arrives, so watches work too.
/// </summary>
internal sealed partial class ReverseProxy(
    EtcdConfig config, ProxyEndpoints endpoints, StuckEndpoints stuck, HttpMessageInvoker http, ProxyMetrics metrics, TimeProvider time,
    ILogger logger)
{
    private readonly Forwarding _forwarding = new(config);
    private readonly BrowserGuard _guard = new(config);
    private readonly BodyBudget _bodies = BodyBudget.For(config, time);

    /// <summary>
    /// Only a worker has one. Elsewhere a member would take the name in the proxy's certificate for the user of each client.
    /// </summary>
    public GrpcRelay? Relay { get; init; }

    public async Task HandleAsync(HttpContext context)
    {
        if (GrpcCall.Is(context.Request) && Relay is not null && !config.Proxy.IsReadOnly)
        {
            await Relay.HandleAsync(context);
            return;
        }

        if (GrpcCall.Is(context.Request))
        {
            GrpcCall.Refuse(context.Response, new(RpcCode.Unimplemented, "this etcd is a proxy, which forwards no gRPC: use a member"));
            return;
        }

        if (config.Proxy.IsReadOnly && V3Handler.Takes(context.Request, context.Request.Path.Value ?? ""))
        {
            await Reply.RefuseAsync(context, StatusCodes.Status501NotImplemented, "a read-only proxy forwards only v2: use a member");
            return;
        }

        if (config.Proxy.IsReadOnly && context.Request.Method != "GET")
        {
            context.Response.StatusCode = StatusCodes.Status501NotImplemented;
            return;
        }

        _guard.AllowOrigin(context);
        if (context.Request.Method == "OPTIONS")
        {
            return;
        }

        if (_guard.Refuse(context, isWrite: context.Request.Method is not ("GET" or "HEAD")) is { } refusal)
        {
            await Reply.MessageAsync(context, StatusCodes.Status403Forbidden, refusal);
            return;
        }

        switch (context.Request.Path.Value)
        {
            case "/metrics":
                await MetricsAsync(context);
                break;
            case "/v2/config/local/proxy" when context.Request.Method != "GET":
                await Reply.MethodNotAllowedAsync(context, "GET");
                break;
            case "/v2/config/local/proxy":
                await ConfigAsync(context);
                break;
            default:
                await PassOnAsync(context);
                break;
        }
    }

    private async Task PassOnAsync(HttpContext context)
    {
        long started = time.GetTimestamp();
        metrics.CountRequest(context.Request.Method);
        string target = ReceivedTarget.PathAndQuery(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget);
        if (!target.StartsWith('/'))
        {
            await Reply.MessageAsync(context, StatusCodes.Status400BadRequest, "proxy: the request has no path");
            return;
        }

        if (_forwarding.HasComeBack(context.Request))
        {
            await Reply.MessageAsync(context, StatusCodes.Status508LoopDetected, "proxy: the request has come back to this proxy");
            return;
        }

        bool isWatch = IsWatch(context.Request.Method, target);
        var unwanted = isWatch ? ClientEnd.InputEndedOf(context) : context.RequestAborted;
        try
        {
            using var answer = await ReadAndAskAsync(context, target, unwanted);
            if (answer is not null)
            {
                metrics.CountHandled(context.Request.Method, (int)answer.StatusCode, time.GetElapsedTime(started));
                await CopyAsync(context, answer, unwanted);
            }
        }
        catch (Exception gone)
            when (gone is HttpRequestException or OperationCanceledException or (IOException and not BadHttpRequestException))
        {
            // The client disconnected, or the endpoint failed in the middle of its answer. An answer that has begun cannot be repeated.
            context.Abort();
        }
    }

    private static bool IsWatch(string method, string target) =>
        method == "GET" && ReceivedTarget.Of(target) is { } parsed
        && KeysRequest.Parse(method, "/", FormValues.Parse([], parsed.Query.Span), DateTimeOffset.UnixEpoch).Request is KeysRequest.Watch;

    /// <summary>The body and its room are free before the client reads its answer. Null if the client has got an error.</summary>
    private async Task<HttpResponseMessage?> ReadAndAskAsync(HttpContext context, string target, CancellationToken unwanted)
    {
        using var body = new RentedBuffer();
        var (outcome, share) = await RequestBody.ReadAsync(context, body, config.MaximumRequestBytes, _bodies);
        using var room = share;
        if (outcome == BodyOutcome.TooLarge)
        {
            await Reply.MessageAsync(context, StatusCodes.Status413PayloadTooLarge, $"proxy: a request body has at most {config.MaximumRequestBytes} bytes");
            return null;
        }

        if (outcome == BodyOutcome.NoRoom)
        {
            Reply.MarkNotApplied(context);
            await Reply.MessageAsync(context, StatusCodes.Status503ServiceUnavailable, $"proxy: {BodyBudget.NoRoom}");
            return null;
        }

        if (context.Request.Method is "GET" or "HEAD")
        {
            return await AskAsync(context, target, body.Written.ToArray(), unwanted);
        }

        var givenUp = ClientEnd.BeginWrite(context);
        try
        {
            return await AskAsync(context, target, body.Written.ToArray(), givenUp);
        }
        catch (OperationCanceledException) when (givenUp.IsCancellationRequested)
        {
            await Reply.MessageAsync(context, StatusCodes.Status504GatewayTimeout, $"proxy: {ClientEnd.GivenUp}");
            return null;
        }
    }

    /// <summary>The first answer of an endpoint. Null if the client has got an error.</summary>
    private async Task<HttpResponseMessage?> AskAsync(HttpContext context, string target, byte[] body, CancellationToken unwanted)
    {
        var available = endpoints.Available;
        if (available.IsEmpty)
        {
            metrics.CountDropped(context.Request.Method, "zero_endpoints");
            Reply.MarkNotApplied(context);
            await Reply.MessageAsync(context, StatusCodes.Status503ServiceUnavailable, "proxy: zero endpoints currently available");
            return null;
        }

        foreach (string endpoint in stuck.Rank(available))
        {
            var visit = stuck.Enter(endpoint, context.Abort);
            context.Response.RegisterForDispose(visit);
            try
            {
                bool hasBody = body.Length > 0 || context.Request.ContentLength is not null;
                using var request = _forwarding.CreateRequest(context, endpoint, target, hasBody ? new ByteArrayContent(body) : null);
                using var limit = CancellationTokenSource.CreateLinkedTokenSource(unwanted);
                if (config.Proxy.ReadTimeout > TimeSpan.Zero)
                {
                    limit.CancelAfter(config.Proxy.ReadTimeout);
                }

                var answer = await http.SendAsync(request, limit.Token);
                if (answer.StatusCode == HttpStatusCode.LoopDetected)
                {
                    answer.Dispose();
                    visit.Dispose();
                    Pass(context, endpoint, "the request came back to this proxy: a member advertises an address that leads to this machine instead of its own (--advertise-client-urls)");
                    continue;
                }

                // The answer refers to its request.
                request.Content = null;
                return answer;
            }
            catch (Exception failure) when (failure is HttpRequestException or IOException or OperationCanceledException)
            {
                visit.Dispose();
                unwanted.ThrowIfCancellationRequested();
                Pass(context, endpoint, failure.GetBaseException().Message);
            }
        }

        metrics.CountDropped(context.Request.Method, "failed_getting_response");
        await Reply.MessageAsync(
            context, StatusCodes.Status502BadGateway,
            string.Create(CultureInfo.InvariantCulture, $"proxy: unable to get response from {available.Length} endpoint(s)"));
        return null;
    }

    /// <summary>Skips an endpoint for this request, and for a while after it.</summary>
    private void Pass(HttpContext context, string endpoint, string cause)
    {
        metrics.CountDropped(context.Request.Method, "failed_sending_request");
        LogFailed(logger, endpoint, cause);
        if (endpoints.Fail(endpoint))
        {
            LogUnavailable(logger, endpoint);
        }
    }

    private static async Task CopyAsync(HttpContext context, HttpResponseMessage answer, CancellationToken unwanted)
    {
        Forwarding.CopyHead(answer, context.Response);
        if (context.Request.Method == "HEAD")
        {
            return;
        }

        await using var stream = await answer.Content.ReadAsStreamAsync(context.RequestAborted);
        await Forwarding.CopyBodyAsync(stream, context.Response.Body, unwanted, context.RequestAborted);
    }

    private Task ConfigAsync(HttpContext context) => Reply.WriteAsync(
        context, StatusCodes.Status200OK, Reply.Json, EtcdJson.WriteObject(writer =>
        {
            writer.WriteStrings("endpoints", endpoints.Available);
        }, endsLine: true));

    private Task MetricsAsync(HttpContext context)
    {
        var output = new PrometheusText();
        metrics.WriteTo(output);
        return Reply.WriteAsync(context, StatusCodes.Status200OK, PrometheusText.ContentType, output.ToUtf8());
    }

    [LoggerMessage(EventId = 60, Level = LogLevel.Warning, Message = "proxy: failed to direct request to {Endpoint}: {Cause}")]
    private static partial void LogFailed(ILogger logger, string endpoint, string cause);

    [LoggerMessage(EventId = 61, Level = LogLevel.Warning, Message = "proxy: marked endpoint {Endpoint} unavailable")]
    private static partial void LogUnavailable(ILogger logger, string endpoint);
}
