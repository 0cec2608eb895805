using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;

namespace Coreutil.Etcd.Rpc;

/// <summary>A message in a body of gRPC: a byte that marks compression, its length in big-endian order, and its bytes.</summary>
public static class GrpcFrame
{
    public const string ContentType = "application/grpc";

    public const int HeaderSize = 1 + sizeof(uint);

    /// <param name="size">The result of <see cref="IMessage.CalculateSize"/>, which callers need too.</param>
    public static void Write(IBufferWriter<byte> output, IMessage message, int size)
    {
        WriteHeader(output, size);
        message.WriteTo(output);
    }

    public static void WriteHeader(IBufferWriter<byte> output, int size)
    {
        var header = output.GetSpan(HeaderSize);
        header[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(header[1..], size);
        output.Advance(HeaderSize);
    }

    /// <summary>Returns null until the whole header has arrived.</summary>
    public static (bool IsCompressed, long Length)? ReadHeader(ReadOnlySequence<byte> input)
    {
        if (input.Length < HeaderSize)
        {
            return null;
        }

        Span<byte> header = stackalloc byte[HeaderSize];
        input.Slice(0, HeaderSize).CopyTo(header);
        return (header[0] != 0, BinaryPrimitives.ReadUInt32BigEndian(header[1..]));
    }
}
