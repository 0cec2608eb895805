using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.Grpc;

/// <summary>
/// One call of gRPC at one endpoint. An <see cref="RpcException"/> is the server's answer. A failure of the connection is an
/// <see cref="IOException"/> or an <see cref="HttpRequestException"/>.
/// </summary>
internal sealed class RpcStream(HttpResponseMessage reply, Stream body, Uri endpoint) : IDisposable
{
    /// <param name="method">As in <c>KV/Put</c>. A service outside etcdserverpb has its package before it.</param>
    public static async Task<RpcStream> OpenAsync(
        EtcdHttpClient http, Uri endpoint, string method, IMessage message, string token, CancellationToken cancel)
    {
        string path = method.Contains('.', StringComparison.Ordinal) ? $"/{method}" : $"/etcdserverpb.{method}";
        var request = new EtcdRequest(HttpMethod.Post, path, IsLongPoll: message is WatchRequest) { Authorization = token };
        var reply = await http.SendHttp2Async(endpoint, request, BodyOf(message), cancel);
        return new(reply, await reply.Content.ReadAsStreamAsync(cancel), endpoint);
    }

    /// <summary>Reads an answer that has one message.</summary>
    public async Task<IMessage> ReadSingleAsync(MessageParser parser, CancellationToken cancel)
    {
        var answer = await ReadAsync(parser, cancel);

        // The status follows the message.
        await ReadAsync(parser, cancel);
        return answer ?? throw new IOException($"{endpoint} has ended the call without an answer");
    }

    /// <summary>Returns null at the end of a successful call.</summary>
    public async Task<IMessage?> ReadAsync(MessageParser parser, CancellationToken cancel)
    {
        if (reply.Content.Headers.ContentType?.MediaType?.StartsWith(GrpcFrame.ContentType, StringComparison.Ordinal) != true)
        {
            throw new IOException($"{endpoint} answers with status {(int)reply.StatusCode} and no gRPC: name a member, not a proxy");
        }

        byte[] header = new byte[GrpcFrame.HeaderSize];
        if (await body.ReadAtLeastAsync(header, header.Length, throwOnEndOfStream: false, cancel) == header.Length)
        {
            byte[] message = new byte[BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(1))];
            await body.ReadExactlyAsync(message, cancel);
            return parser.ParseFrom(message);
        }

        if (!int.TryParse(Find("grpc-status"), CultureInfo.InvariantCulture, out int status))
        {
            throw new IOException("unexpected EOF");
        }

        var code = (RpcCode)status;
        return code == RpcCode.Ok ? null : throw new RpcException(new(code, Uri.UnescapeDataString(Find("grpc-message") ?? $"{code}")));
    }

    public void Dispose() => reply.Dispose();

    private static ReadOnlyMemoryContent BodyOf(IMessage message)
    {
        int size = message.CalculateSize();
        var frame = new ArrayBufferWriter<byte>(GrpcFrame.HeaderSize + size);
        GrpcFrame.Write(frame, message, size);
        var content = new ReadOnlyMemoryContent(frame.WrittenMemory) { Headers = { ContentType = new(GrpcFrame.ContentType) } };
        if (message is WatchRequest)
        {
            // A member that is cut off from the others would keep the watch open and send nothing.
            content.Headers.Add("hasleader", "true");
        }

        return content;
    }

    private string? Find(string name) =>
        reply.TrailingHeaders.NonValidated.TryGetValues(name, out var values) || reply.Headers.NonValidated.TryGetValues(name, out values)
            ? values.ToString()
            : null;
}
