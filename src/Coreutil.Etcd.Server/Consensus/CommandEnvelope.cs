using System.Buffers.Binary;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>
/// The payload of a command in the log: format number, origin, the time with its shift in UTC ticks, and a body that only the state machine
/// reads.
/// </summary>
internal readonly record struct CommandEnvelope(byte Format, RequestOrigin Origin, ClusterTime Time, ReadOnlyMemory<byte> Body)
{
    /// <summary>The format of release d8eabb7. Its time has no shift, because that release never moved the cluster's time.</summary>
    public const byte FormatWithoutShift = 2;

    private const int TimeOffset = 1 + RequestOrigin.Size;
    private const int ShiftOffset = TimeOffset + sizeof(long);
    private const int BodyOffset = ShiftOffset + sizeof(long);

    /// <summary>The command formats that this release reads.</summary>
    public static FormatRange Formats { get; } = new(FormatWithoutShift, Newest: 6);

    public static byte[] Encode(RequestOrigin origin, ClusterTime now, ICommand command)
    {
        using var output = new RentedBuffer();
        output.WriteByte(command.Format);
        origin.WriteTo(output.Append(RequestOrigin.Size));
        output.WriteNumber(now.Date.UtcTicks);
        output.WriteNumber(now.Shift.Ticks);
        command.WriteBody(output);
        return output.Written.ToArray();
    }

    /// <summary>The format must be one of <see cref="Formats"/>. No other one enters the log of this member.</summary>
    public static CommandEnvelope Decode(ReadOnlyMemory<byte> payload)
    {
        var reader = new FieldReader(payload.Span);
        byte format = reader.Byte();
        var origin = new RequestOrigin(reader.Number(), reader.Number());
        var date = new DateTimeOffset((long)reader.Number(), TimeSpan.Zero);
        if (format == FormatWithoutShift)
        {
            return new CommandEnvelope(format, origin, new ClusterTime(date, TimeSpan.Zero), payload[ShiftOffset..]);
        }

        var shift = new TimeSpan((long)reader.Number());
        return new CommandEnvelope(format, origin, new ClusterTime(date, shift), payload[BodyOffset..]);
    }

    /// <summary>The payload with another time. The leader uses it so that its clock alone decides when keys expire.</summary>
    public static ReadOnlyMemory<byte> Stamp(ReadOnlyMemory<byte> payload, ClusterTime now)
    {
        if (payload.Length < BodyOffset || FormatOf(payload) <= FormatWithoutShift)
        {
            return payload;
        }

        byte[] stamped = payload.ToArray();
        BinaryPrimitives.WriteInt64LittleEndian(stamped.AsSpan(TimeOffset), now.Date.UtcTicks);
        BinaryPrimitives.WriteInt64LittleEndian(stamped.AsSpan(ShiftOffset), now.Shift.Ticks);
        return stamped;
    }

    public static byte FormatOf(ReadOnlyMemory<byte> payload) => payload.IsEmpty ? default : payload.Span[0];

    public static RequestOrigin OriginOf(ReadOnlyMemory<byte> payload) => RequestOrigin.Read(payload.Span[1..]);
}
