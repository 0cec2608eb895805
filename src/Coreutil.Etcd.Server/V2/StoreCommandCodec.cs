using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// Encodes a command as the body of a <see cref="CommandEnvelope"/>. Text is stored as the client's bytes. A deadline is relative to the
/// envelope's time, so that the leader can put its own time into commands of other members.
/// </summary>
internal static class StoreCommandCodec
{
    public const byte Format = 3;

    /// <summary>Only a command with <see cref="Marks.FollowsLastEntry"/> has this format, because format 3 ignores the mark.</summary>
    public const byte FormatWithQueueOrder = 4;

    [Flags]
    private enum Marks : byte
    {
        None = 0,
        Directory = 1,
        Recursive = 2,
        Refresh = 4,
        Deadline = 8,
        FollowsLastEntry = 16,
    }

    public static void Write(RentedBuffer output, StoreCommand command)
    {
        output.WriteByte((byte)command.Action);
        output.WriteByte((byte)command.Space);
        output.WriteByte((byte)MarksOf(command));
        output.WriteNumber(command.Deadline is { } deadline ? (deadline - command.Now).Ticks : 0);
        output.WriteNumber(command.PrevIndex);
        output.WriteText(command.Key);
        output.WriteBytes(command.Value.Span);
        output.WriteBytes(command.PrevValue.Span);
    }

    public static StoreCommand Read(CommandEnvelope envelope)
    {
        var reader = new FieldReader(envelope.Body.Span);
        var (now, shift) = envelope.Time;
        var action = (StoreAction)reader.Byte();
        var space = (StoreSpace)reader.Byte();
        var marks = (Marks)reader.Byte();
        long lifetime = (long)reader.Number();
        ulong prevIndex = reader.Number();
        return new StoreCommand(action, reader.Text(), now)
        {
            TimeShift = shift,
            Space = space,
            Value = reader.Bytes(),
            PrevValue = reader.Bytes(),
            PrevIndex = prevIndex,
            IsDirectory = marks.HasFlag(Marks.Directory),
            IsRecursive = marks.HasFlag(Marks.Recursive),
            IsRefresh = marks.HasFlag(Marks.Refresh),
            FollowsLastEntry = marks.HasFlag(Marks.FollowsLastEntry),
            Deadline = marks.HasFlag(Marks.Deadline) ? now.AddTicks(lifetime) : null,
        };
    }

    private static Marks MarksOf(StoreCommand command) =>
        (command.IsDirectory ? Marks.Directory : Marks.None)
        | (command.IsRecursive ? Marks.Recursive : Marks.None)
        | (command.IsRefresh ? Marks.Refresh : Marks.None)
        | (command.FollowsLastEntry ? Marks.FollowsLastEntry : Marks.None)
        | (command.Deadline is null ? Marks.None : Marks.Deadline);
}
