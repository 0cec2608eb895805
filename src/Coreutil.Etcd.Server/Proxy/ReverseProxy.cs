using System.Globalization;
using System.Net;
using Coreutil.Core.Metrics;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Proxy;

/// <summary>
/// Forwards each request to the endpoints until one answers, with any status. The body is kept in memory, so that it can be sent to the next endpoint. Each
/// part of an answer is forwarded as soon as it arrives, so watches work too.
/// </summary>
internal sealed partial class ReverseProxy(
    EtcdConfig config, ProxyEndpoints endpoints, HttpMessageInvoker http, ProxyMetrics metrics, TimeProvider time, ILogger logger)
{
    private static readonly HashSet<string> _singleHop = new(StringComparer.OrdinalIgnoreCase)
    {
        "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Trailers", "Transfer-Encoding", "Upgrade",
    };

    /// <summary>The header with the ids of the proxies that forwarded a request. A proxy that finds its own id refuses the request.</summary>
    private const string ThroughHeader = "X-Etcd-Proxy";
    private readonly string _id = Guid.NewGuid().ToString("N");
    private readonly BrowserGuard _guard = new(config);

    public async Task HandleAsync(HttpContext context)
    {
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
        string target = RequestTarget.PathAndQuery(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget);
        if (!target.StartsWith('/'))
        {
            await Reply.MessageAsync(context, StatusCodes.Status400BadRequest, "proxy: the request has no path");
            return;
        }

        if (context.Request.Headers[ThroughHeader].Any(ids => ids?.Contains(_id, StringComparison.Ordinal) ?? false))
        {
            await Reply.MessageAsync(context, StatusCodes.Status508LoopDetected, "proxy: the request has come back to this proxy");
            return;
        }

        if (await ReadBodyAsync(context) is not { } body)
        {
            await Reply.MessageAsync(context, StatusCodes.Status413PayloadTooLarge, $"proxy: a request body has at most {config.MaximumRequestBytes} bytes");
            return;
        }

        var available = endpoints.Available;
        if (available.IsEmpty)
        {
            metrics.CountDropped(context.Request.Method, "zero_endpoints");
            await Reply.MessageAsync(context, StatusCodes.Status503ServiceUnavailable, "proxy: zero endpoints currently available");
            return;
        }

        foreach (string endpoint in available)
        {
            try
            {
                using var request = Redirect(context, endpoint, target, body);
                using var limit = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted);
                if (config.Proxy.ReadTimeout > TimeSpan.Zero)
                {
                    limit.CancelAfter(config.Proxy.ReadTimeout);
                }

                using var answer = await http.SendAsync(request, limit.Token);
                if (answer.StatusCode == HttpStatusCode.LoopDetected)
                {
                    Pass(context, endpoint, "the request came back to this proxy: a member advertises an address that leads to this machine instead of its own (--advertise-client-urls)");
                    continue;
                }

                metrics.CountHandled(context.Request.Method, (int)answer.StatusCode, time.GetElapsedTime(started));
                await CopyAsync(context, answer);
                return;
            }
            catch (Exception failure) when (!context.RequestAborted.IsCancellationRequested && !context.Response.HasStarted
                && failure is HttpRequestException or IOException or OperationCanceledException)
            {
                Pass(context, endpoint, failure.GetBaseException().Message);
            }
            catch (Exception gone) when (gone is HttpRequestException or IOException or OperationCanceledException)
            {
                // The client disconnected, or the endpoint failed in the middle of its answer. An answer that has begun cannot be repeated.
                context.Abort();
                return;
            }
        }

        metrics.CountDropped(context.Request.Method, "failed_getting_response");
        await Reply.MessageAsync(
            context, StatusCodes.Status502BadGateway,
            string.Create(CultureInfo.InvariantCulture, $"proxy: unable to get response from {available.Length} endpoint(s)"));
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

    private HttpRequestMessage Redirect(HttpContext context, string endpoint, string target, byte[] body)
    {
        var request = new HttpRequestMessage(new HttpMethod(context.Request.Method), new Uri(endpoint.TrimEnd('/') + target)) { Version = new Version(1, 1) };
        if (body.Length > 0 || context.Request.ContentLength is not null)
        {
            request.Content = new ByteArrayContent(body);
        }

        foreach (var (name, values) in context.Request.Headers)
        {
            // If this proxy has a --cors list, it has already checked the web page. The members need not have the same list.
            bool isDecided = !config.Cors.IsEmpty && (name is "Origin" or "Sec-Fetch-Site");
            if (!isDecided && !_singleHop.Contains(name) && name is not ("Content-Length" or "Host" or "X-Forwarded-For")
                && !request.Headers.TryAddWithoutValidation(name, (IEnumerable<string?>)values))
            {
                request.Content?.Headers.TryAddWithoutValidation(name, (IEnumerable<string?>)values);
            }
        }

        request.Headers.TryAddWithoutValidation("Host", context.Request.Host.Value);
        request.Headers.TryAddWithoutValidation(ThroughHeader, _id);
        string[] through = [.. context.Request.Headers["X-Forwarded-For"].OfType<string>(), RemoteAddress(context)];
        request.Headers.TryAddWithoutValidation("X-Forwarded-For", string.Join(", ", through));
        return request;
    }

    private static string RemoteAddress(HttpContext context) => context.Connection.RemoteIpAddress switch
    {
        null => "",
        { IsIPv4MappedToIPv6: true } mapped => mapped.MapToIPv4().ToString(),
        var address => address.ToString(),
    };

    private static async Task CopyAsync(HttpContext context, HttpResponseMessage answer)
    {
        context.Response.StatusCode = (int)answer.StatusCode;
        foreach (var (name, values) in answer.Headers.Concat(answer.Content.Headers).Where(header => !_singleHop.Contains(header.Key)))
        {
            context.Response.Headers[name] = values.ToArray();
        }

        if (context.Request.Method == "HEAD")
        {
            return;
        }

        await using var stream = await answer.Content.ReadAsStreamAsync(context.RequestAborted);
        await context.Response.Body.FlushAsync(context.RequestAborted);
        byte[] buffer = new byte[16 << 10];
        int count;
        while ((count = await stream.ReadAsync(buffer, context.RequestAborted)) > 0)
        {
            await context.Response.Body.WriteAsync(buffer.AsMemory(0, count), context.RequestAborted);
            await context.Response.Body.FlushAsync(context.RequestAborted);
        }
    }

    /// <summary>The body, or null if it is too large.</summary>
    private async Task<byte[]?> ReadBodyAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        byte[] buffer = new byte[16 << 10];
        int count;
        while ((count = await context.Request.Body.ReadAsync(buffer, context.RequestAborted)) > 0)
        {
            body.Write(buffer, 0, count);
            if (body.Length > config.MaximumRequestBytes)
            {
                return null;
            }
        }

        return body.ToArray();
    }

    private Task ConfigAsync(HttpContext context) => Reply.WriteAsync(
        context, StatusCodes.Status200OK, Reply.Json, EtcdJson.Write(writer =>
        {
            writer.WriteStartObject();
            Member.WriteUrls(writer, "endpoints", endpoints.Available);
            writer.WriteEndObject();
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
