using System.Net;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;

namespace Coreutil.Etcd.Client;

/// <summary>Creates the HTTP handler of a client. It keeps connections, follows redirects, and reads the certificates for each new connection.</summary>
public static class EtcdTls
{
    /// <param name="options">Only the pings, and either the proxy or the TLS files, are used.</param>
    /// <param name="open">Opens the connections instead of the default method.</param>
    /// <exception cref="TlsFilesException">The files cannot be used.</exception>
    public static SocketsHttpHandler CreateHandler(
        EtcdClientOptions options, Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>>? open = null)
    {
        var handler = new SocketsHttpHandler
        {
            ConnectTimeout = TimeSpan.FromSeconds(30),
            PooledConnectionIdleTimeout = TimeSpan.FromMinutes(1),
            UseProxy = options.Proxy is not null,
            Proxy = options.Proxy is { } proxy ? new WebProxy(proxy) : null,
            UseCookies = false,
            ConnectCallback = open ?? OpenAsync,
        };
        if (options.Ping is { } ping)
        {
            (handler.KeepAlivePingDelay, handler.KeepAlivePingTimeout) = ping;
            handler.KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests;
        }

        bool hasCertificate = options is { CertFile.Length: > 0, KeyFile.Length: > 0 };
        if (hasCertificate || options.CaFile is { Length: > 0 } || options.Servers is not null)
        {
            var files = hasCertificate
                ? new TlsSettings(options.CertFile!, options.KeyFile!, options.CaFile ?? "", false)
                : new("", "", options.CaFile ?? "", false);
            handler.UseTls(files with { Servers = options.Servers }, options.OnUnusableFiles ?? (_ => { }));
        }

        return handler;
    }

    private static ValueTask<Stream> OpenAsync(SocketsHttpConnectionContext context, CancellationToken cancel) =>
        context.InitialRequestMessage.Options.TryGetValue(EtcdHttpClient.SocketPath, out string? path)
            ? UnixSocket.ConnectAsync(path, cancel)
            : ClientConnections.OpenAsync(context, cancel);
}
