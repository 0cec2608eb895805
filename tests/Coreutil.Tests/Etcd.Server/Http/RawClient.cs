using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Coreutil.Tests.Etcd.Server.Http;

/// <summary>A client that sends exactly the given bytes, like netcat.</summary>
internal sealed class RawClient(Socket socket, Stream stream) : IDisposable
{
    private readonly StreamReader _reader = new(stream, Encoding.Latin1);

    public Socket Socket => socket;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    /// <param name="authority">The PEM text of the authority of an https URL.</param>
    public static async Task<RawClient> ConnectAsync(Uri url, string authority = "")
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(url.DnsSafeHost, url.Port, Cancel);
        var plain = new NetworkStream(socket, ownsSocket: true);
        if (url.Scheme != Uri.UriSchemeHttps)
        {
            return new(socket, plain);
        }

        var trust = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        trust.CustomTrustStore.ImportFromPem(authority);
        var secure = new SslStream(plain);
        await secure.AuthenticateAsClientAsync(new() { TargetHost = url.Host, CertificateChainPolicy = trust }, Cancel);
        return new(socket, secure);
    }

    public Task SendAsync(string text) => stream.WriteAsync(Encoding.Latin1.GetBytes(text), Cancel).AsTask().Soon();

    public Task<string?> ReadLineAsync() => _reader.ReadLineAsync(Cancel).Soon();

    public Task<string> ReadToEndAsync() => _reader.ReadToEndAsync(Cancel).Soon();

    /// <summary>Sends the text, closes the sending side, and returns all that the server sends.</summary>
    public async Task<string> FinishAsync(string text)
    {
        // The text and the end travel together, because a server takes a late end for a client that has given up.
        const int Cork = 3;
        socket.SetRawSocketOption((int)ProtocolType.Tcp, Cork, BitConverter.GetBytes(1));
        await SendAsync(text);
        socket.Shutdown(SocketShutdown.Send);
        return await ReadToEndAsync();
    }

    public void Dispose() => _reader.Dispose();
}
