using System.Buffers;
using System.Text;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Metrics;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>A call of gRPC over HTTP/2.</summary>
internal sealed class GrpcCall(HttpContext http, MessageLimits limits, CallCounts counts) : RpcCall(http, limits)
{
    private bool _hasWritten;

    public override bool RequiresLeader => Http.Request.Headers["hasleader"] == "true";

    public static bool Is(HttpRequest request) =>
        HttpProtocol.IsHttp2(request.Protocol) && request.ContentType?.StartsWith(GrpcFrame.ContentType, StringComparison.Ordinal) == true;

    /// <summary>Ends a call that has sent nothing yet. The headers then carry the status, and there is no body.</summary>
    public static void Refuse(HttpResponse response, RpcError error)
    {
        response.ContentType = GrpcFrame.ContentType;
        response.Headers.GrpcStatus = Reply.Text((ulong)error.Code);
        response.Headers.GrpcMessage = Escape(error.Message);
    }

    /// <param name="error">Null for a success.</param>
    /// <param name="hasWritten">The headers are sent, so the status goes into the trailers.</param>
    public static void End(HttpResponse response, RpcError? error, bool hasWritten)
    {
        if (!hasWritten)
        {
            Refuse(response, error ?? new(RpcCode.Ok, ""));
            return;
        }

        response.AppendTrailer("grpc-status", error is null ? "0" : Reply.Text((ulong)error.Code));
        if (error is not null)
        {
            response.AppendTrailer("grpc-message", Escape(error.Message));
        }
    }

    public override void End(RpcError? error) => End(Http.Response, error, _hasWritten);

    protected override void Write(IMessage message, int size)
    {
        BeginMessage(size);
        GrpcFrame.Write(Output, message, size);
    }

    protected override IEnumerable<int> PrepareSteps(IMessage message, LazyLists? lists)
    {
        var parts = new ProtoParts(Output);
        int size = parts.SizeOf(message, lists);
        BeginMessage(size);
        GrpcFrame.WriteHeader(Output, size);
        return parts.Write(message, lists);
    }

    protected override long? FindEnd(ReadOnlySequence<byte> input, bool isLast)
    {
        var header = GrpcFrame.ReadHeader(input);
        if (header?.IsCompressed == true)
        {
            throw new RpcException(new(RpcCode.Unimplemented, "grpc: this server takes no compressed messages"));
        }

        if (header?.Length > Limits.MostBytes)
        {
            string sizes = $"{header.Value.Length} vs. {Limits.MostBytes}";
            throw new RpcException(new(RpcCode.ResourceExhausted, $"grpc: received message larger than max ({sizes})"));
        }

        if (GrpcFrame.HeaderSize + header?.Length is { } length && length <= input.Length)
        {
            return length;
        }

        if (isLast && !input.IsEmpty)
        {
            throw new RpcException(new(RpcCode.Internal, "grpc: the request ends inside a message"));
        }

        return isLast ? 0 : null;
    }

    protected override T Parse<T>(MessageParser<T> parser, ReadOnlySequence<byte> message)
    {
        counts.ReceivedBytes.Add(message.Length - GrpcFrame.HeaderSize);
        try
        {
            return parser.ParseFrom(message.Slice(GrpcFrame.HeaderSize));
        }
        catch (InvalidProtocolBufferException malformed)
        {
            throw new RpcException(new(RpcCode.Internal, $"grpc: error unmarshalling request: {malformed.Message}"));
        }
    }

    protected override T WithoutMessage<T>(MessageParser<T> parser) =>
        throw new RpcException(new(RpcCode.Internal, "grpc: the request has no message"));

    private void BeginMessage(int size)
    {
        if (!_hasWritten)
        {
            (_hasWritten, Http.Response.ContentType) = (true, GrpcFrame.ContentType);
        }

        counts.SentBytes.Add(size);
    }

    /// <summary>gRPC escapes the percent sign and each byte that is no printable ASCII.</summary>
    private static string Escape(string message) => string.Concat(
        Encoding.UTF8.GetBytes(message).Select(code => (char)code is >= ' ' and <= '~' and not '%' ? $"{(char)code}" : $"%{code:X2}"));
}
