using System.Buffers.Binary;
using System.Globalization;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.Grpc;

/// <summary>The answer to a call of gRPC.</summary>
internal sealed class RpcStream(HttpResponseMessage reply, Stream body, Uri endpoint) : IDisposable
{
    public static RpcException Broken(Exception failure, Uri endpoint)
    {
        // With TLS 1.3 a server judges the client after the handshake, so a refusal only closes the new connection.
        bool isClosed = failure is HttpRequestException && failure.GetBaseException() is ObjectDisposedException or HttpIOException;
        string reason = isClosed && endpoint.Scheme == Uri.UriSchemeHttps
            ? $"{endpoint.Authority} has closed the connection: it may need a client certificate that it trusts, see its log"
            : GoNetError.Describe(failure, endpoint);
        return new(new(RpcCode.Unavailable, reason));
    }

    /// <summary>Returns null at the end of a successful call.</summary>
    /// <exception cref="RpcException">The call has failed, or its connection.</exception>
    public async Task<IMessage?> ReadAsync(MessageParser parser, CancellationToken cancel)
    {
        if (reply.Content.Headers.ContentType?.MediaType?.StartsWith(GrpcFrame.ContentType, StringComparison.Ordinal) != true)
        {
            string complaint = $"{endpoint} answers with status {(int)reply.StatusCode} and no gRPC: name a member, not a proxy";
            throw new RpcException(new(RpcCode.Unavailable, complaint));
        }

        try
        {
            byte[] header = new byte[GrpcFrame.HeaderSize];
            if (await body.ReadAtLeastAsync(header, header.Length, throwOnEndOfStream: false, cancel) == header.Length)
            {
                byte[] message = new byte[BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(1))];
                await body.ReadExactlyAsync(message, cancel);
                return parser.ParseFrom(message);
            }
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException)
        {
            throw Broken(failure, endpoint);
        }

        var code = int.TryParse(Find("grpc-status"), CultureInfo.InvariantCulture, out int status) ? (RpcCode)status : RpcCode.Unavailable;
        string reason = Uri.UnescapeDataString(Find("grpc-message") ?? "unexpected EOF");
        return code == RpcCode.Ok ? null : throw new RpcException(new(code, reason));
    }

    public void Dispose() => reply.Dispose();

    private string? Find(string name) =>
        reply.TrailingHeaders.NonValidated.TryGetValues(name, out var values) || reply.Headers.NonValidated.TryGetValues(name, out values)
            ? values.ToString()
            : null;
}
