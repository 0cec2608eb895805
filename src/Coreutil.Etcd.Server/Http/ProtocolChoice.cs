using System.Buffers;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Coreutil.Etcd.Server.Http;

/// <summary>
/// Lets one port serve HTTP/1 and the HTTP/2 of gRPC, by the first bytes of each connection. Kestrel takes HTTP/2 on such a port only after
/// TLS has agreed on it, so a plain connection gets the features that say so. No decision about rights may therefore trust
/// <c>IsHttps</c> on a port with this choice.
/// </summary>
internal sealed class ProtocolChoice : ITlsApplicationProtocolFeature, ITlsConnectionFeature
{
    private static readonly ProtocolChoice _http2 = new();

    public ReadOnlyMemory<byte> ApplicationProtocol { get; } = "h2"u8.ToArray();

    public X509Certificate2? ClientCertificate
    {
        get => null;
        set => throw new NotSupportedException("a plain connection has no certificate");
    }

    private static ReadOnlySpan<byte> Preface => "PRI "u8;

    public static ConnectionDelegate ByFirstBytes(ConnectionDelegate next) => async connection =>
    {
        bool isHttp2;
        try
        {
            isHttp2 = await BeginsWithPrefaceAsync(connection).ConfigureAwait(false);
        }
        catch (Exception gone) when (gone is IOException or OperationCanceledException)
        {
            // The client has left, or the server stops, before any request.
            return;
        }

        if (isHttp2)
        {
            connection.Features.Set<ITlsApplicationProtocolFeature>(_http2);
            connection.Features.Set(connection.Features.Get<ITlsConnectionFeature>() ?? _http2);
        }

        await next(connection).ConfigureAwait(false);
    };

    public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) => Task.FromResult(ClientCertificate);

    private static async ValueTask<bool> BeginsWithPrefaceAsync(ConnectionContext connection)
    {
        var input = connection.Transport.Input;
        var closing = connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? default;
        for (; ; )
        {
            var read = await input.ReadAsync(closing).ConfigureAwait(false);
            byte[] start = read.Buffer.Slice(0, Math.Min(read.Buffer.Length, Preface.Length)).ToArray();
            if (start.Length == Preface.Length || read.IsCompleted || !Preface.StartsWith(start))
            {
                input.AdvanceTo(read.Buffer.Start);
                return Preface.SequenceEqual(start);
            }

            input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }
}
