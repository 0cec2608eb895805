using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Http;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Coreutil.Proxy.Ingress;

/// <summary>Serves <c>Route=</c> on a port for HTTP and one for HTTPS. Visitors wait for the first table.</summary>
/// <param name="stop">Ends the accepting. Open connections continue.</param>
internal sealed class IngressServer(
    Socket http, Socket https, IngressLimits limits, Action<string> log, TimeProvider time, CancellationToken stop) : IAsyncDisposable
{
    /// <summary>Kestrel closes an idle connection at once, though a request may be on its way. So busy clients leave first.</summary>
    private static readonly TimeSpan _farewell = TimeSpan.FromSeconds(5);

    private static readonly byte[] _readyRequest = Encoding.ASCII.GetBytes($"GET {IngressMark.ReadyPath} ");

    private readonly TaskCompletionSource _firstTable = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Forwarder _forwarder = new(limits.SilenceTimeout);
    private readonly ClientCounts _clients = new(limits);
    private readonly Lazy<SslStreamCertificateContext> _selfSigned =
        new(() => HostCertificate.CreateSelfSigned(time.GetUtcNow()), LazyThreadSafetyMode.PublicationOnly);
    private volatile RouteIndex? _index;
    private HttpServer? _server;
    private long _closedAt;

    public Task ApplyAsync(ProxyTable table, BackendSet backends)
    {
        _index = new(table, _index, backends, time);
        _firstTable.TrySetResult();
        return StartAsync();
    }

    public async Task StartAsync()
    {
        if (_server is null)
        {
            var handler = new IngressHandler(_forwarder, ((IPEndPoint)https.LocalEndPoint!).Port, log, time);
            var transport = new SharedTransport([http, https], time, stop);
            _server = await HttpServer.StartAsync(Configure, request => AnswerAsync(request, handler), stop, transport);
        }
    }

    public RouteTotals[] ReadTotals() => [.. (_index?.Routes ?? []).Select(IngressMetrics.TotalsOf)];

    public RouteInMaintenance[] ListInMaintenance() =>
        [.. from route in _index?.Routes ?? [] where route.Door.IsClosed select new RouteInMaintenance(route.Name, route.Door.HasRequests)];

    public string WriteMetrics() => IngressMetrics.Write([.. _index?.Routes ?? []], _clients);

    public async Task DrainAsync(bool hasSuccessor, CancellationToken timeout)
    {
        if (_server is not null)
        {
            await Task.Delay(hasSuccessor ? _farewell : TimeSpan.Zero, time, timeout).EndAsync();
            _closedAt = time.GetTimestamp();
            await _server.StopAsync(timeout);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await (_server?.DisposeAsync() ?? default);
        _forwarder.Dispose();
    }

    private Task AnswerAsync(HttpContext request, IngressHandler handler)
    {
        // A client of HTTP/2 can ignore the end for an hour, but the table gets no more changes, such as a new password.
        if (_closedAt != 0 && time.GetElapsedTime(_closedAt) > limits.ClientTimeout)
        {
            request.Response.StatusCode = StatusCodes.Status421MisdirectedRequest;
            return Task.CompletedTask;
        }

        if (stop.IsCancellationRequested && HttpProtocol.IsHttp11(request.Request.Protocol))
        {
            request.Response.Headers.Connection = "close";
        }

        if (_index is not { } index)
        {
            request.Response.Headers.Connection = "close";
            return IngressHandler.TellReadinessAsync(request, "This ingress has no routes yet.\n");
        }

        return handler.AnswerAsync(request, index);
    }

    private void Configure(KestrelServerOptions kestrel)
    {
        limits.ApplyTo(kestrel.Limits);

        // Latin-1 maps each byte to itself, so a header in any encoding passes.
        kestrel.RequestHeaderEncodingSelector = _ => Encoding.Latin1;
        kestrel.ResponseHeaderEncodingSelector = _ => Encoding.Latin1;
        kestrel.Listen(http.LocalEndPoint!, listen =>
        {
            listen.Protocols = HttpProtocols.Http1;
            listen.Use(next => connection => AdmitAsync(connection, next));
        });
        kestrel.Listen(https.LocalEndPoint!, listen =>
        {
            listen.Protocols = HttpProtocols.Http1AndHttp2;
            listen.Use(next => connection => AdmitAsync(connection, next));
            listen.Use(next => connection => ClientOutput.UseSocketAsync(connection, next));
            listen.UseHttps(new TlsHandshakeCallbackOptions { OnConnection = ChooseCertificate, HandshakeTimeout = limits.ClientTimeout });
            listen.Use(next => connection => ClientOutput.UseTlsAsync(connection, next));
        });
    }

    private ValueTask<SslServerAuthenticationOptions> ChooseCertificate(TlsHandshakeCallbackContext client) =>
        new(new SslServerAuthenticationOptions
        {
            // The handshake has decoded punycode.
            ServerCertificateContext = _index!.CertificateOf(new HostString(client.ClientHelloInfo.ServerName).ToUriComponent())
                ?? _selfSigned.Value,

            // Kestrel's own list lacks HTTP/1.0, which would fail the handshake of a client that offers nothing else.
            ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11, new("http/1.0")],
#pragma warning disable CA5398 // The host's openssl.cnf has no effect on this program, so nothing else would exclude older versions.
            EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
#pragma warning restore CA5398
        });

    /// <summary>A connection counts for its peer until its client is known, so that the limits also hold for silent ones.</summary>
    private async Task AdmitAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        bool isKnown = _index is { Table.AcceptsProxyProtocol: false };
        if (!isKnown)
        {
            await CountAsync(connection, async () => isKnown = await TryFindClientAsync(connection));
        }

        if (isKnown)
        {
            ClientPace.Watch(connection, limits);
            await CountAsync(connection, () => next(connection));
        }
    }

    private async Task CountAsync(ConnectionContext connection, Func<Task> serve)
    {
        var address = AddressOf(connection);
        if (!_clients.TryEnter(address, _index?.Trusts(address) == true))
        {
            return;
        }

        try
        {
            await serve();
        }
        finally
        {
            _clients.Leave(address);
        }
    }

    /// <summary>Waits for the table, and puts the client of a load balancer in its place. False: the connection is of no use.</summary>
    private async Task<bool> TryFindClientAsync(ConnectionContext connection)
    {
        var input = connection.Transport.Input;
        using var late = new CancellationTokenSource(limits.IdleTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, connection.ConnectionClosed);
        try
        {
            if (_index is null && await input.BeginsWithAsync(_readyRequest, late.Token))
            {
                return true;
            }

            await _firstTable.Task.WaitAsync(either.Token);
            bool mayNameClient = _index!.Table.AcceptsProxyProtocol && _index.Trusts(AddressOf(connection));
            if (mayNameClient && await ProxyProtocol.ReadAsync(input, late.Token) is { } client)
            {
                connection.RemoteEndPoint = new IPEndPoint(client, port: 0);
            }

            return true;
        }
        catch (Exception ended) when (ended is IOException or OperationCanceledException)
        {
            return false;
        }
    }

    private static IPAddress AddressOf(ConnectionContext connection) => ((IPEndPoint)connection.RemoteEndPoint!).Address.Unmap();
}
