using System.Net.Sockets;
using System.Security.Authentication;
using Coreutil.Core.Net;

namespace Coreutil.Etcd.Client;

/// <summary>Describes network failures in the words of Go's net package, because scripts and users know them from the upstream programs.</summary>
public static class GoNetError
{
    public static string Describe(Exception failure, Uri endpoint)
    {
        if (UnixUrl.Is(endpoint) && failure.GetBaseException() is SocketException unreachable)
        {
            string cause = unreachable.SocketErrorCode switch
            {
                SocketError.AddressNotAvailable => "no such file or directory",
                SocketError.ConnectionRefused => "connection refused",
                SocketError.AccessDenied => "permission denied",
                _ => unreachable.Message,
            };
            return $"dial unix {endpoint.LocalPath}: connect: {cause}";
        }

        string address = $"{(endpoint.Host == "localhost" ? "127.0.0.1" : endpoint.Host)}:{endpoint.Port}";
        if (failure is OperationCanceledException)
        {
            return "context deadline exceeded";
        }

        return Socket(failure) switch
        {
            SocketError.ConnectionRefused => $"dial tcp {address}: connect: connection refused",
            SocketError.HostNotFound or SocketError.NoData => $"dial tcp: lookup {endpoint.Host}: no such host",
            SocketError.HostUnreachable => $"dial tcp {address}: connect: no route to host",
            SocketError.NetworkUnreachable => $"dial tcp {address}: connect: network is unreachable",
            SocketError.TimedOut => $"dial tcp {address}: i/o timeout",
            SocketError.ConnectionReset => $"read tcp {address}: connection reset by peer",
            null when failure is HttpRequestException { HttpRequestError: HttpRequestError.ResponseEnded } => DescribeNoAnswer(endpoint),
            null when failure is HttpIOException => "unexpected EOF",
            // Use the innermost message, because the outer ones only say "see inner exception".
            _ => failure.GetBaseException() is AuthenticationException untrusted ? $"tls: {untrusted.Message}" : failure.GetBaseException().Message,
        };
    }

    /// <summary>A server that refuses a TLS handshake closes the connection without a reason.</summary>
    private static string DescribeNoAnswer(Uri endpoint) => endpoint.Scheme switch
    {
        "https" => "unexpected EOF (if this repeats, the server may need a client certificate that it trusts: see its log. "
            + "Or the port speaks only gRPC: use a URL of etcd's --listen-client-http-urls)",
        "http" => "unexpected EOF (if this repeats, the port may need https)",
        _ => "unexpected EOF",
    };

    private static SocketError? Socket(Exception? failure) => failure switch
    {
        null => null,
        SocketException socket => socket.SocketErrorCode,
        _ => Socket(failure.InnerException),
    };
}
