using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Core.Metrics;
using Coreutil.Http;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Coreutil.Confd.Status;

/// <summary>Serves GET /metrics and /status. Each connection handles one request, which is enough for monitoring.</summary>
internal static class MetricsServer
{
    private const int MaxClients = 256;
    private const int MaxRequestBytes = 16 << 10;
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    /// <exception cref="ConfdException">The address is malformed or cannot be used.</exception>
    public static async Task<HttpServer> StartAsync(
        string address, StatusBoard status, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        var endpoint = Parse(address);
        var sockets = new SocketTransportOptions { CreateBoundListenSocket = Bind, MaxReadBufferSize = 4 * MaxRequestBytes };
        var transport = new SocketTransportFactory(Options.Create(sockets), NullLoggerFactory.Instance);
        try
        {
            return await HttpServer.StartAsync(Configure, http => AnswerAsync(http, status), cancel, transport);
        }
        catch (Exception failure) when (failure is IOException or SocketException)
        {
            throw new ConfdException($"metrics-address {address}: {failure.GetBaseException().Message}", failure);
        }

        void Configure(KestrelServerOptions kestrel)
        {
            kestrel.Limits.MaxConcurrentConnections = MaxClients;
            kestrel.Limits.MaxRequestLineSize = MaxRequestBytes;
            kestrel.Limits.MaxRequestHeadersTotalSize = MaxRequestBytes;
            kestrel.Listen(endpoint, listen =>
            {
                listen.Protocols = HttpProtocols.Http1;
                listen.Use(next => connection => ServeWithinTimeoutAsync(connection, next, log, time));
            });
        }
    }

    private static IPEndPoint Parse(string address)
    {
        string text = address.StartsWith(':') ? "0.0.0.0" + address : address;
        text = text.Replace("localhost:", "127.0.0.1:", StringComparison.Ordinal);
        if (!IPEndPoint.TryParse(text, out var endpoint) || endpoint.Port == 0)
        {
            throw new ConfdException($"metrics-address {address} is not of the form address:port");
        }

        return endpoint;
    }

    /// <summary>Binds only the given address. Kestrel's own socket for [::] would also accept IPv4.</summary>
    private static Socket Bind(EndPoint endpoint)
    {
        var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(endpoint);
            return socket;
        }
        catch (SocketException)
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Limits the whole connection, so that neither a silent nor a slow client keeps its place.</summary>
    private static async Task ServeWithinTimeoutAsync(ConnectionContext connection, ConnectionDelegate next, ILogger log, TimeProvider time)
    {
        using var late = new CancellationTokenSource(_timeout, time);
        await using var abort = late.Token.Register(() =>
        {
            log.MetricsClientGone("the client is too slow");
            connection.Abort();
        });
        await next(connection);
    }

    private static async Task AnswerAsync(HttpContext http, StatusBoard status)
    {
        var (code, type, body) = (http.Request.Method, http.Request.Path.Value) switch
        {
            ("GET", "/metrics") => (StatusCodes.Status200OK, PrometheusText.ContentType, Encoding.UTF8.GetBytes(status.Metrics())),
            ("GET", "/status") => (StatusCodes.Status200OK, "application/json", status.Json()),
            _ => (StatusCodes.Status404NotFound, "text/plain", "GET /metrics or /status\n"u8.ToArray()),
        };
        http.Response.StatusCode = code;
        http.Response.ContentType = type;
        http.Response.ContentLength = body.Length;
        http.Response.Headers.Connection = "close";
        await http.Response.Body.WriteAsync(body, http.RequestAborted);
    }
}
