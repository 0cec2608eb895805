namespace Coreutil.Etcd.Server.Import;

/// <summary>
/// The fields of a message in the wire format of Protocol Buffers. Upstream etcd's records have only numbers and byte strings. A missing
/// field is 0 or empty.
/// </summary>
internal sealed class ProtoMessage
{
    private const int NumberType = 0;
    private const int BytesType = 2;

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
        int offset = 0;
        while (offset < bytes.Length)
        {
            if (ReadNumber(bytes.Span, ref offset) is not { } tag || ReadNumber(bytes.Span, ref offset) is not { } number)
            {
                return null;
            }

            if ((tag & 7) == NumberType)
            {
                message._fields.Add((tag >> 3, number, default));
                continue;
            }

            if ((tag & 7) != BytesType || number > int.MaxValue)
            {
                return null;
            }

            if ((int)number > bytes.Length - offset)
            {
                message._length = (ulong)offset + number;
                return message;
            }

            message._fields.Add((tag >> 3, null, bytes.Slice(offset, (int)number)));
            offset += (int)number;
        }

        message._length = (ulong)offset;
        return message;
    }

    private static ulong? ReadNumber(ReadOnlySpan<byte> bytes, ref int offset)
    {
        ulong number = 0;
        for (int shift = 0; shift < 64 && offset < bytes.Length; shift += 7)
        {
            byte next = bytes[offset++];
            number |= (ulong)(next & 0x7F) << shift;
            if (next < 0x80)
            {
                return number;
            }
        }

        return null;
    }
}
