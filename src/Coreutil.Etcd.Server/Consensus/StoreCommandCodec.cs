using System.Buffers.Binary;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>
/// Encodes a command as the payload of a log entry: format number, origin, the command's time with its shift, then the fields. Times are UTC ticks. Text is
/// stored as the client's bytes. A deadline is relative to the command's time, so that the leader can put its own time into commands of other members.
/// </summary>
internal static class StoreCommandCodec
{
    private const byte FormatNumber = 3;
    private const int TimeOffset = 1 + RequestOrigin.Size;

    [Flags]
    private enum Marks : byte
    {
        None = 0,
        Directory = 1,
        Recursive = 2,
        Refresh = 4,
        Deadline = 8,
    }

    /// <param name="now">Replaces the command's own time, which may have been read before the cluster's time was moved.</param>
    public static byte[] Encode(RequestOrigin origin, StoreCommand command, ClusterTime now)
    {
        using var writer = new RentedBuffer();
        writer.WriteByte(FormatNumber);
        writer.WriteNumber(origin.Member);
        writer.WriteNumber(origin.Id);
        writer.WriteNumber(now.Date.UtcTicks);
        writer.WriteNumber(now.Shift.Ticks);
        writer.WriteByte((byte)command.Action);
        writer.WriteByte((byte)command.Space);
        writer.WriteByte((byte)((command.IsDirectory ? Marks.Directory : 0) | (command.IsRecursive ? Marks.Recursive : 0)
            | (command.IsRefresh ? Marks.Refresh : 0) | (command.Deadline is null ? 0 : Marks.Deadline)));
        writer.WriteNumber(command.Deadline is { } deadline ? (deadline - command.Now).Ticks : 0);
        writer.WriteNumber(command.PrevIndex);
        writer.WriteText(command.Key);
        writer.WriteBytes(command.Value.Span);
        writer.WriteBytes(command.PrevValue.Span);
        return writer.Written.ToArray();
    }

    /// <summary>The payload with another time. The leader uses it so that its clock alone decides when keys expire.</summary>
    public static ReadOnlyMemory<byte> Stamp(ReadOnlyMemory<byte> payload, ClusterTime now)
    {
        if (payload.Length < TimeOffset + (2 * sizeof(long)) || payload.Span[0] != FormatNumber)
        {
            return payload;
        }

        byte[] stamped = payload.ToArray();
        BinaryPrimitives.WriteInt64LittleEndian(stamped.AsSpan(TimeOffset), now.Date.UtcTicks);
        BinaryPrimitives.WriteInt64LittleEndian(stamped.AsSpan(TimeOffset + sizeof(long)), now.Shift.Ticks);
        return stamped;
    }

    public static RequestOrigin OriginOf(ReadOnlyMemory<byte> payload) => RequestOrigin.Read(payload.Span[1..]);

    public static (RequestOrigin Origin, StoreCommand Command) Decode(ReadOnlyMemory<byte> payload)
    {
        var reader = new FieldReader(payload.Span);
        byte format = reader.Byte();
        if (format != FormatNumber)
        {
            throw new InvalidDataException($"a command of format {format} is in the log; this release reads {FormatNumber}");
        }

        var origin = new RequestOrigin(reader.Number(), reader.Number());
        var now = new DateTimeOffset((long)reader.Number(), TimeSpan.Zero);
        var shift = new TimeSpan((long)reader.Number());
        var action = (StoreAction)reader.Byte();
        var space = (StoreSpace)reader.Byte();
        var marks = (Marks)reader.Byte();
        long lifetime = (long)reader.Number();
        ulong prevIndex = reader.Number();
        return (origin, new StoreCommand(action, reader.Text(), now)
        {
            TimeShift = shift,
            Space = space,
            Value = reader.Bytes(),
            PrevValue = reader.Bytes(),
            PrevIndex = prevIndex,
            IsDirectory = marks.HasFlag(Marks.Directory),
            IsRecursive = marks.HasFlag(Marks.Recursive),
            IsRefresh = marks.HasFlag(Marks.Refresh),
            Deadline = marks.HasFlag(Marks.Deadline) ? now.AddTicks(lifetime) : null,
        });
    }
}
