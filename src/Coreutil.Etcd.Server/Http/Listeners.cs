using System.Collections.Immutable;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Http;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Http;

/// <summary>Opens the ports on which a member answers.</summary>
/// <param name="kind">The kind of the network ports. A unix socket is for root.</param>
/// <param name="loops">Serves the ports without TLS. Without it all requests run in the thread pool.</param>
internal sealed partial class Listeners(ILogger logger, TimeProvider time, ConnectionLimit limit, PortKind kind, SocketLoops? loops = null)
    : IAsyncDisposable
{
    /// <summary>Kestrel's default for the slowest reader of an answer.</summary>
    private static readonly MinDataRate _slowestReader = new(bytesPerSecond: 240, gracePeriod: TimeSpan.FromSeconds(5));

    private static readonly TimeSpan _longestStop = TimeSpan.FromSeconds(30);

    private readonly PoolConnections _pool = new();
    private readonly List<HttpServer> _running = [];
    private readonly RefusedHandshakes _refused = new((client, reason, untold) => LogRefused(logger, client, reason, untold), time);

    /// <summary>Creates a bound socket.</summary>
    public Func<EndPoint, Socket> BindSocket { get; init; } = RootSocket.Bind;

    /// <inheritdoc cref="EtcdConfig.MaximumStreams"/>
    public int MostStreams { get; init; } = EtcdConfig.UsualStreams;

    /// <summary>A peer port takes HTTP/2 after TLS has agreed on it, for the gRPC of workers.</summary>
    public bool ServesWorkers { get; init; }

    /// <summary>Null: nobody asks who the clients are.</summary>
    public CallerLookup? Callers { get; init; }

    /// <summary>The ports are those of a <see cref="Bridge"/>.</summary>
    public bool ServesContainers { get; init; }

    /// <summary>Listens on every URL. Sockets from the service manager replace the network URLs.</summary>
    public async Task ListenAsync(
        ImmutableArray<Uri> urls, ImmutableArray<int> inherited, TlsSettings tls, string purpose, RequestDelegate handler, CancellationToken cancel)
    {
        foreach (var url in urls.Where(UnixUrl.Is))
        {
            await RootSocket.PrepareAsync(url, cancel);
            await StartAsync(
                options => options.ListenUnixSocket(url.LocalPath, listen => Secure(listen, null)),
                Transport(PortKind.Root, isTls: false), Text(url), purpose, handler, cancel);
        }

        urls = urls.RemoveAll(UnixUrl.Is);
        if (!inherited.IsEmpty)
        {
            foreach (int descriptor in inherited)
            {
                bool isTls = urls.Any(url => url.Scheme == Uri.UriSchemeHttps);
                await StartAsync(
                    options => options.ListenHandle((ulong)descriptor, listen => Secure(listen, isTls ? ReadTls(tls, purpose, urls[0]) : null)),
                    Transport(kind, isTls), $"descriptor {descriptor} of the service manager", purpose, handler, cancel);
            }

            return;
        }

        foreach (var url in urls)
        {
            var files = url.Scheme == Uri.UriSchemeHttps ? ReadTls(tls, purpose, url) : null;
            if (files is null && !tls.IsEmpty)
            {
                LogKeysIgnored(logger, Text(url));
            }

            bool hasOwnIPv6 = urls.Any(other => other.Port == url.Port && other.HostNameType == UriHostNameType.IPv6);
            var transport = Transport(kind, isTls: files is not null);
            await StartAsync(options => Bind(options, url, files, hasOwnIPv6), transport, Text(url), purpose, handler, cancel);
        }
    }

    public async ValueTask DisposeAsync()
    {
        using var patience = new CancellationTokenSource(_longestStop);
        await StopAsync(patience.Token);
        _pool.Dispose();
    }

    /// <summary>Accepts no new requests. Returns when the open requests are answered, or when <paramref name="patience"/> is cancelled.</summary>
    public async Task StopAsync(CancellationToken patience)
    {
        foreach (var listener in _running)
        {
            await listener.StopAsync(patience);
            await listener.DisposeAsync();
        }

        _running.Clear();
    }

    /// <summary>The URL as the user wrote it, without a slash at the end.</summary>
    public static string Text(Uri url) => url.OriginalString.TrimEnd('/');

    private async Task StartAsync(
        Action<KestrelServerOptions> bind, PortTransport transport, string where, string purpose, RequestDelegate handler,
        CancellationToken cancel)
    {
        var answer = LongWork.InTurn(context => handler(WithSlowestReader(context)));
        try
        {
            _running.Add(await HttpServer.StartAsync(Configure, answer, cancel, transport));
        }
        catch (Exception failure) when (failure is IOException or SocketException)
        {
            string cause = (failure.GetBaseException() as SocketException)?.Message ?? failure.Message;
            throw new EtcdStartException($"cannot listen on {where} for {purpose}: {cause}", failure);
        }

        LogListening(logger, purpose, where);

        void Configure(KestrelServerOptions options)
        {
            SetLimits(options);
            bind(options);
        }
    }

    /// <summary>A handshake is long work, so TLS stays in the thread pool.</summary>
    private PortTransport Transport(PortKind counted, bool isTls) =>
        new(BindSocket, loops is null || isTls ? _pool.Open : loops.Open, limit, counted, time, logger);

    private TlsFiles ReadTls(TlsSettings tls, string purpose, Uri url)
    {
        if (tls.IsEmpty)
        {
            throw new EtcdStartException($"TLS key/cert must be provided for {Text(url)}, which is for {purpose}");
        }

        try
        {
            return new TlsFiles(tls, failure => LogNotReloaded(logger, failure));
        }
        catch (TlsFilesException failure)
        {
            throw new EtcdStartException(failure.Message, failure);
        }
    }

    /// <summary>HTTP/2 has the limit only for a whole connection, which a paused watcher would then end for all its streams.</summary>
    private static HttpContext WithSlowestReader(HttpContext context)
    {
        context.Features.Get<IHttpMinResponseDataRateFeature>()?.MinDataRate = _slowestReader;
        return context;
    }

    private void SetLimits(KestrelServerOptions options)
    {
        // Serve requests whose target and Host header name different hosts. Treat header values as plain bytes.
        options.AllowHostHeaderOverride = true;
        options.RequestHeaderEncodingSelector = name => name switch
        {
            "Host" => HostHeaderEncoding.Instance,
            ":authority" => HostHeaderEncoding.ForGrpc,
            _ => System.Text.Encoding.Latin1,
        };
        options.ResponseHeaderEncodingSelector = _ => System.Text.Encoding.Latin1;
        // The cost of headers with the same name grows with the square of their number.
        options.Limits.MaxRequestHeaderCount = 1000;
        // Forms have their own limit with its own answer. Go accepts one megabyte for the request line and the headers.
        options.Limits.MaxRequestBodySize = null;
        options.Limits.MaxRequestLineSize = 1 << 20;
        options.Limits.MaxRequestHeadersTotalSize = 1 << 20;
        options.Limits.MaxRequestBufferSize = 2 << 20;
        // As in upstream etcd, because a client could send a write just as the server closes. TCP keep-alive finds the lost clients.
        // An infinite time overflows in Kestrel, which then closes every idle connection within a second.
        options.Limits.KeepAliveTimeout = TimeSpan.FromDays(3650);

        // A plain connection of HTTP/2 looks like one of TLS to Kestrel (ProtocolChoice), and its requests name the scheme http.
        options.AllowAlternateSchemes = true;
        options.Limits.Http2.MaxStreamsPerConnection = MostStreams;
        options.Limits.MinResponseDataRate = null;
    }

    /// <param name="hasOwnIPv6">Another URL names an IPv6 address with the same port. 0.0.0.0 must then leave IPv6 to it.</param>
    private void Bind(KestrelServerOptions options, Uri url, TlsFiles? tls, bool hasOwnIPv6)
    {
        if (url is { Host: "localhost", Port: 0 })
        {
            // Kestrel cannot choose one free port for two addresses.
            options.Listen(IPAddress.Loopback, port: 0, listen => Secure(listen, tls));
        }
        else if (url.Host == "localhost")
        {
            options.ListenLocalhost(url.Port, listen => Secure(listen, tls));
        }
        else if (!IPAddress.TryParse(url.DnsSafeHost, out var address))
        {
            options.Listen(AddressOf(url), url.Port, listen => Secure(listen, tls));
        }
        else if (address.Equals(IPAddress.IPv6Any) || (address.Equals(IPAddress.Any) && !hasOwnIPv6))
        {
            // Listens on IPv6 and IPv4, and also works if the kernel has only IPv4.
            options.ListenAnyIP(url.Port, listen => Secure(listen, tls));
        }
        else
        {
            options.Listen(address, url.Port, listen => Secure(listen, tls));
        }
    }

    private static IPAddress AddressOf(Uri url)
    {
        try
        {
            return Dns.GetHostAddresses(url.DnsSafeHost)[0];
        }
        catch (SocketException failure)
        {
            throw new EtcdStartException($"cannot listen on {Text(url)}: {url.DnsSafeHost} has no address: {failure.Message}", failure);
        }
    }

    private void Secure(ListenOptions listen, TlsFiles? tls)
    {
        listen.Use(LocalRoot.Recognize);
        if (Callers is { } callers)
        {
            listen.Use(next => callers.Recognize(next, ServesContainers));
        }

        bool servesGrpc = kind == PortKind.Client || (ServesWorkers && tls is not null);
        listen.Protocols = servesGrpc ? HttpProtocols.Http1AndHttp2 : HttpProtocols.Http1;
        if (tls is not null)
        {
            listen.UseHttps(new TlsHandshakeCallbackOptions
            {
                OnConnection = client =>
                {
                    var connection = client.Connection;
                    var options = tls.ForServer(reason => _refused.Add(connection.RemoteEndPoint, reason), connection.Features.Set);

                    // HTTP/1.1 comes first, because curl would otherwise show the headers of v2 in lower case. gRPC offers only HTTP/2.
                    options.ApplicationProtocols = servesGrpc ? [SslApplicationProtocol.Http11, SslApplicationProtocol.Http2] : null;
                    return ValueTask.FromResult(options);
                },
            });
        }

        if (tls?.Clients is { } filter)
        {
            listen.Use(next => async connection =>
            {
                using var watch = connection.Features.Get<ShownKey>() is { } key ? filter.Watch(key, connection.Abort) : null;
                await next(connection);
            });
        }

        if (kind == PortKind.Client)
        {
            listen.Use(ProtocolChoice.ByFirstBytes);
        }

        listen.Use(next => connection =>
        {
            connection.Transport = new HttpTransport(connection.Transport);
            return next(connection);
        });
    }

    [LoggerMessage(EventId = 4, Level = LogLevel.Information, Message = "etcdmain: listening for {Purpose} on {Url}")]
    private static partial void LogListening(ILogger logger, string purpose, string url);

    [LoggerMessage(EventId = 30, Level = LogLevel.Warning, Message = "etcdmain: The scheme of url {Url} is http while key/cert files are presented. Ignored key/cert files.")]
    private static partial void LogKeysIgnored(ILogger logger, string url);

    [LoggerMessage(EventId = 31, Level = LogLevel.Error, Message = "etcdmain: {Failure}; the previous certificates stay in use")]
    private static partial void LogNotReloaded(ILogger logger, string failure);

    [LoggerMessage(EventId = 33, Level = LogLevel.Warning, Message = "etcdmain: refused a TLS connection from {Client}: {Reason} ({Untold} more since the last such line)")]
    private static partial void LogRefused(ILogger logger, string client, string reason, int untold);
}
