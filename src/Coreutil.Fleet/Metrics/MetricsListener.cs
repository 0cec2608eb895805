using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Fleet.Settings;
using Coreutil.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Coreutil.Fleet.Metrics;

/// <summary>Returns the answer to /metrics, without the parts that take longer than <paramref name="patience"/>.</summary>
internal delegate Task<string> MetricsReader(TimeSpan patience, CancellationToken cancel);

/// <summary>The socket of <c>metrics_listen</c>. It has a server of its own, so no request there can reach a handler of the API.</summary>
internal static class MetricsListener
{
    private const int MostConnections = 64;
    private static readonly TimeSpan _longestSilence = TimeSpan.FromSeconds(5);

    /// <exception cref="FleetStartException">The port is busy, or this machine lacks the address.</exception>
    public static async Task<HttpServer> StartAsync(IPEndPoint endpoint, MetricsReader read, CancellationToken cancel)
    {
        try
        {
            return await HttpServer.StartAsync(kestrel => Configure(kestrel, endpoint), http => AnswerAsync(http, read), cancel);
        }
        catch (Exception failure) when (failure is IOException or SocketException)
        {
            string reason = failure.GetBaseException().Message;
            throw new FleetStartException(
                $"cannot listen on {endpoint}: {reason}; choose another address with --metrics or metrics_listen", failure);
        }
    }

    private static void Configure(KestrelServerOptions kestrel, IPEndPoint endpoint)
    {
        kestrel.Limits.MaxConcurrentConnections = MostConnections;
        kestrel.Limits.KeepAliveTimeout = _longestSilence;
        kestrel.Limits.RequestHeadersTimeout = _longestSilence;
        kestrel.Listen(endpoint, listen => listen.Protocols = HttpProtocols.Http1);
    }

    private static async Task AnswerAsync(HttpContext http, MetricsReader read)
    {
        if (http.Request.Path.Value != "/metrics")
        {
            await SendAsync(http, StatusCodes.Status404NotFound, "text/plain", "this address serves only /metrics\n");
        }
        else if (http.Request.Method is not ("GET" or "HEAD"))
        {
            http.Response.Headers.Allow = "GET, HEAD";
            await SendAsync(http, StatusCodes.Status405MethodNotAllowed, "text/plain", "/metrics can only be read\n");
        }
        else
        {
            string text = await read(PatienceOf(http.Request), http.RequestAborted);
            await SendAsync(http, StatusCodes.Status200OK, MetricsText.ContentType, text);
        }
    }

    /// <summary>Prometheus tells its timeout in a header. Half of it is left for writing and sending the answer.</summary>
    private static TimeSpan PatienceOf(HttpRequest request)
    {
        string? header = request.Headers["X-Prometheus-Scrape-Timeout-Seconds"];
        bool hasTimeout = double.TryParse(header, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out double seconds);
        return hasTimeout && seconds > 0
            ? TimeSpan.FromSeconds(Math.Min(seconds / 2, MachineMetrics.Patience.TotalSeconds))
            : MachineMetrics.Patience;
    }

    private static async Task SendAsync(HttpContext http, int status, string type, string text)
    {
        byte[] body = Encoding.UTF8.GetBytes(text);
        http.Response.StatusCode = status;
        http.Response.ContentType = type;
        http.Response.ContentLength = body.Length;
        http.Response.Headers.Connection = "close";
        await http.Response.Body.WriteAsync(body, http.RequestAborted);
    }
}
