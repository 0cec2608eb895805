using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;

namespace Coreutil.Etcd.Server.Peers;

/// <summary>The client side of peer connections. It presents this member's certificate if a peer asks for one, and verifies the peers' certificates.</summary>
internal static class PeerHttp
{
    /// <summary>True for each failure of a request to a peer. HttpClient lets some errors of a new socket pass unwrapped.</summary>
    public static bool IsFailure(Exception failure) =>
        failure is HttpRequestException or IOException or SocketException or OperationCanceledException;

    /// <exception cref="TlsFilesException">The files cannot be used.</exception>
    public static SocketsHttpHandler CreateHandler(TlsSettings tls, TimeSpan dialTimeout)
    {
        var handler = new SocketsHttpHandler
        {
            ConnectTimeout = dialTimeout,
            PooledConnectionIdleTimeout = TimeSpan.FromMinutes(1),
            // A member whose disk is slow needs a while to find out whether a snapshot fits.
            Expect100ContinueTimeout = TimeSpan.FromSeconds(10),
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            // Only a worker's gRPC uses HTTP/2. Its calls share a connection, which must not outlast its member.
            EnableMultipleHttp2Connections = true,
            KeepAlivePingDelay = TimeSpan.FromSeconds(10),
            KeepAlivePingTimeout = TimeSpan.FromSeconds(10),
            // Treat header values as plain bytes, as the listening ports do.
            RequestHeaderEncodingSelector = (_, _) => Encoding.Latin1,
            ResponseHeaderEncodingSelector = (_, _) => Encoding.Latin1,
        };
        // Ignore reload errors here. The peer port uses the same files and logs them.
        handler.UseTls(tls.AsClient(), _ => { });
        return handler;
    }
}
