using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;

namespace Coreutil.Tests.Shared;

/// <summary>The connections below <see cref="RawHttp1"/> and <see cref="RawHttp2"/>.</summary>
internal static class RawSockets
{
    public static TimeSpan Timeout { get; } = TimeSpan.FromMinutes(1);

    /// <summary>Opens a TLS connection to a port of the loopback interface, whatever its certificate.</summary>
    public static async Task<Stream> ConnectAsync(int port, SslApplicationProtocol protocol)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, port);
        var stream = new SslStream(new NetworkStream(socket, ownsSocket: true));
        await stream.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
        {
            TargetHost = "localhost",
            ApplicationProtocols = [protocol],
            CertificateChainPolicy = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck },
            RemoteCertificateValidationCallback = (_, shown, _, _) => shown is not null,
        }).WaitAsync(Timeout);
        return stream;
    }

    /// <summary>Returns 0 if the connection ends or is reset before.</summary>
    /// <exception cref="TimeoutException">The other end is silent.</exception>
    public static async Task<int> ReadAsync(Stream stream, byte[] buffer, int atLeast)
    {
        try
        {
            return await stream.ReadAtLeastAsync(buffer, atLeast).AsTask().WaitAsync(Timeout);
        }
        catch (IOException)
        {
            return 0;
        }
    }
}
