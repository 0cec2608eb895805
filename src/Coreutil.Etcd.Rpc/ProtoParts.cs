using System.Buffers;
using System.Globalization;
using Google.Protobuf;
using static Google.Protobuf.WireFormat;

namespace Coreutil.Etcd.Rpc;

/// <summary>Writes a large message as protobuf, in steps. The schema has no packed, fixed or floating numbers in its answers.</summary>
public sealed class ProtoParts(IBufferWriter<byte> output)
{
    private const int LongestVarint = 10;

    private static readonly RpcError _tooLarge =
        new(RpcCode.ResourceExhausted, "grpc: the answer would exceed 2 GiB: read in pages, watch with fragments, or leave out prev_kv");

    /// <summary>The sizes of the messages with lazy lists, each of which costs a pass over the items.</summary>
    private readonly Dictionary<IMessage, int> _sizes = new(ReferenceEqualityComparer.Instance);

    /// <param name="lists">Null if the message has none.</param>
    /// <exception cref="RpcException">No message can be this large.</exception>
    public int SizeOf(IMessage message, LazyLists? lists)
    {
        if (lists is null)
        {
            return message.CalculateSize();
        }

        if (_sizes.TryGetValue(message, out int known))
        {
            return known;
        }

        long size = 0;
        foreach (var (field, values, inner) in MessageParts.FieldsOf(message, lists))
        {
            foreach (object value in values)
            {
                int? length = LengthOf(value, inner);
                size += CodedOutputStream.ComputeTagSize(field.FieldNumber);
                size += CodedOutputStream.ComputeUInt64Size((ulong?)length ?? NumberOf(value)) + (length ?? 0L);
                RpcException.ThrowIfRefused(size > int.MaxValue ? _tooLarge : null);
            }
        }

        return _sizes[message] = (int)size;
    }

    /// <summary>Yields the approximate size of each step.</summary>
    public IEnumerable<int> Write(IMessage message, LazyLists? lists)
    {
        foreach (var (field, values, inner) in MessageParts.FieldsOf(message, lists))
        {
            foreach (object value in values)
            {
                int? length = LengthOf(value, inner);
                var type = length is null ? WireType.Varint : WireType.LengthDelimited;
                WriteHead(MakeTag(field.FieldNumber, type), (ulong?)length ?? NumberOf(value));
                if (value is IMessage small && inner is null && length <= MessageParts.StepBytes)
                {
                    small.WriteTo(output);
                    yield return length.Value;
                    continue;
                }

                foreach (int step in value is IMessage large ? Write(large, inner) : Write(BytesOf(value) ?? ByteString.Empty))
                {
                    yield return step;
                }
            }
        }
    }

    private static ByteString? BytesOf(object value) => value is string text ? ByteString.CopyFromUtf8(text) : value as ByteString;

    private static ulong NumberOf(object value) => value as ulong? ?? (ulong)Convert.ToInt64(value, CultureInfo.InvariantCulture);

    private static int WriteVarint(Span<byte> target, ulong number)
    {
        int count = 0;
        for (; number > 0x7F; number >>= 7)
        {
            target[count++] = (byte)(number | 0x80);
        }

        target[count] = (byte)number;
        return count + 1;
    }

    /// <summary>Returns null for a number.</summary>
    private int? LengthOf(object value, LazyLists? lists) => value is IMessage message ? SizeOf(message, lists) : BytesOf(value)?.Length;

    private void WriteHead(uint tag, ulong number)
    {
        var head = output.GetSpan(2 * LongestVarint);
        int count = WriteVarint(head, tag);
        output.Advance(count + WriteVarint(head[count..], number));
    }

    private IEnumerable<int> Write(ByteString bytes)
    {
        foreach (var piece in MessageParts.PiecesOf(bytes))
        {
            output.Write(piece.Span);
            yield return piece.Length;
        }
    }
}
