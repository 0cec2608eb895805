using Google.Protobuf;

namespace Coreutil.Etcd.Server.Import;

/// <summary>
/// The fields of a message in the wire format of Protocol Buffers. Upstream etcd's records have only numbers and byte strings. A missing
/// field is 0 or empty.
/// </summary>
internal sealed class ProtoMessage
{
    /// <summary>The most bytes that the tag of a field and its number or length take.</summary>
    private const int LongestHead = 15;

    private readonly List<(ulong Field, ulong? Number, ReadOnlyMemory<byte> Bytes)> _fields = [];

    /// <summary>The length that the fields announce. It is more than the given bytes if they end inside a field.</summary>
    private ulong _length;

    /// <exception cref="InvalidDataException">The bytes are no complete message.</exception>
    public static ProtoMessage Parse(ReadOnlyMemory<byte> bytes)
    {
        var message = Read(bytes);
        return message?._length == (ulong)bytes.Length ? message : throw new InvalidDataException("it is no protobuf message");
    }

    /// <summary>Whether the bytes can be the start of a message of <paramref name="length"/> bytes whose rest is missing.</summary>
    public static bool IsStartOf(ReadOnlyMemory<byte> bytes, ulong length)
    {
        // The fields before a record's data take at most this many bytes. A shorter start tells nothing.
        const int LongestHeader = 14;
        return bytes.Length < LongestHeader || Read(bytes)?._length == length;
    }

    public bool HasNumber(ulong field) => _fields.Exists(found => found.Field == field && found.Number is not null);

    public bool HasBytes(ulong field) => _fields.Exists(found => found.Field == field && found.Number is null);

    public ulong Number(ulong field) => _fields.FindLast(found => found.Field == field).Number ?? 0;

    public ReadOnlyMemory<byte> Bytes(ulong field) => _fields.FindLast(found => found.Field == field).Bytes;

    /// <summary>Returns the values of a repeated field.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> AllBytes(ulong field) =>
        _fields.Where(found => found.Field == field).Select(found => found.Bytes);

    public ProtoMessage Message(ulong field) => Parse(Bytes(field));

    private static ProtoMessage? Read(ReadOnlyMemory<byte> bytes)
    {
        var message = new ProtoMessage();
        try
        {
            while (message._length < (ulong)bytes.Length)
            {
                message._length += message.AddField(bytes[(int)message._length..]);
            }

            return message;
        }
        catch (Exception malformed) when (malformed is InvalidProtocolBufferException or InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>Returns the length that the field announces. The library gets only its head, because it would copy a whole store.</summary>
    private ulong AddField(ReadOnlyMemory<byte> rest)
    {
        using var head = new CodedInputStream(rest[..Math.Min(rest.Length, LongestHead)].ToArray());
        uint tag = head.ReadTag();
        ulong number = head.ReadUInt64();
        ulong field = (ulong)WireFormat.GetTagFieldNumber(tag);
        var content = rest[(int)head.Position..];
        switch (WireFormat.GetTagWireType(tag))
        {
            case WireFormat.WireType.Varint:
                _fields.Add((field, number, default));
                return (ulong)head.Position;
            case WireFormat.WireType.LengthDelimited when number <= int.MaxValue:
                _fields.Add((field, null, content[..Math.Min(content.Length, (int)number)]));
                return (ulong)head.Position + number;
            default:
                throw new InvalidDataException("a field is neither a number nor a byte string");
        }
    }
}
