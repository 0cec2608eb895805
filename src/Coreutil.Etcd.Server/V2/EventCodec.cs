using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.V2;

/// <summary>Encodes an event for the history and for snapshots. A removed directory loses its content, because a replay does not need it.</summary>
internal static class EventCodec
{
    [Flags]
    private enum EventMarks : byte
    {
        None = 0,
        Refresh = 1,
        Removed = 2,
        Previous = 4,
    }

    [Flags]
    private enum NodeMarks : byte
    {
        None = 0,
        Directory = 1,
        Value = 2,
        Expiration = 4,
    }

    public static ReadOnlyMemory<byte> Encode(StoreEvent occurred)
    {
        using var output = new RentedBuffer();
        Write(output, occurred);
        return output.Written.ToArray();
    }

    public static void Write(RentedBuffer output, StoreEvent occurred)
    {
        var (action, node, previous) = occurred.Event;
        output.WriteByte((byte)occurred.Space);
        output.WriteByte((byte)((occurred.IsRefresh ? EventMarks.Refresh : 0) | (occurred.Removed is null ? 0 : EventMarks.Removed) | (previous is null ? 0 : EventMarks.Previous)));
        output.WriteText(action);
        Write(output, node);
        if (previous is not null)
        {
            Write(output, previous);
        }
    }

    public static StoreEvent Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new FieldReader(bytes.Span);
        return Read(ref reader);
    }

    public static StoreEvent Read(ref FieldReader reader)
    {
        var space = (StoreSpace)reader.Byte();
        var marks = (EventMarks)reader.Byte();
        var occurred = new KeyEvent(reader.Text(), ReadNode(ref reader), marks.HasFlag(EventMarks.Previous) ? ReadNode(ref reader) : null);
        return new StoreEvent(space, occurred, marks.HasFlag(EventMarks.Refresh), marks.HasFlag(EventMarks.Removed) ? StoreNode.Root : null);
    }

    private static void Write(RentedBuffer output, KeyNode node)
    {
        output.WriteByte((byte)((node.IsDirectory ? NodeMarks.Directory : 0) | (node.Content is null ? 0 : NodeMarks.Value) | (node.Expiration is null ? 0 : NodeMarks.Expiration)));
        output.WriteText(node.Key);
        if (node.Content is { } content)
        {
            output.WriteBytes(content.Span);
        }

        if (node.Expiration is not null)
        {
            output.WriteTime(node.Expiration);
            output.WriteNumber(node.TtlSeconds);
        }

        output.WriteNumber(node.CreatedIndex);
        output.WriteNumber(node.ModifiedIndex);
    }

    private static KeyNode ReadNode(ref FieldReader reader)
    {
        var marks = (NodeMarks)reader.Byte();
        bool expires = marks.HasFlag(NodeMarks.Expiration);
        return new KeyNode
        {
            IsDirectory = marks.HasFlag(NodeMarks.Directory),
            Key = reader.Text(),
            Content = marks.HasFlag(NodeMarks.Value) ? reader.Bytes() : default(ByteText?),
            Expiration = expires ? reader.Time() : null,
            TtlSeconds = expires ? (long)reader.Number() : 0,
            CreatedIndex = reader.Number(),
            ModifiedIndex = reader.Number(),
        };
    }
}
