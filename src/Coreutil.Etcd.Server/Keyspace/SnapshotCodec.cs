using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>Writes and reads the store in a snapshot, in parts. Wal/README.md describes the format.</summary>
internal static class SnapshotCodec
{
    private const byte FileMark = 1;
    private const byte DirectoryMark = 2;
    private const byte ImplicitDirectoryMark = 3;
    private const byte LeasedFileMark = 4;
    private const int PartSize = 60 << 10;

    /// <summary>More than any key has. A file with deeper keys is damaged and could overflow the stack.</summary>
    private const int MaximumDepth = 300;

    public static void Write(StoreSnapshot snapshot, Action<ReadOnlySpan<byte>> writePart)
    {
        using var part = new RentedBuffer();
        part.WriteNumber(snapshot.View.Index);
        WriteNode(part, snapshot.View.Keys, writePart);
        WriteNode(part, snapshot.View.Cluster, writePart);
        WriteNode(part, snapshot.View.Auth, writePart);
        part.WriteCount(snapshot.History.Length);
        foreach (var encoded in snapshot.History)
        {
            PassIfFull(part, writePart);
            encoded.Span.CopyTo(part.Append(encoded.Length));
        }

        if (snapshot.View.V3 is { } v3)
        {
            V3SnapshotCodec.Write(v3, part, () => PassIfFull(part, writePart));
        }

        writePart(part.Written);
    }

    public static StoreSnapshot Read(LogPosition position, Stream file)
    {
        var reader = new FieldReader([], file);
        ulong index = reader.Number();
        var view = new StoreView(ReadNode(ref reader, index, depth: 0), ReadNode(ref reader, index, depth: 0), ReadNode(ref reader, index, depth: 0), index);
        var history = new List<ReadOnlyMemory<byte>>();
        for (int count = reader.Count(); count > 0; count--)
        {
            // The file has no lengths of events. Only decoding finds the end of one.
            history.Add(EventCodec.Encode(EventCodec.Read(ref reader)));
        }

        var v3 = V3Records.HasSwitch(view) ? V3SnapshotCodec.Read(ref reader, view.Keys) : null;
        return new StoreSnapshot(position, view with { V3 = v3 }, [.. history]);
    }

    private static void WriteNode(RentedBuffer part, StoreNode node, Action<ReadOnlySpan<byte>> writePart)
    {
        PassIfFull(part, writePart);
        part.WriteByte(MarkOf(node));
        part.WriteNumber(node.CreatedIndex);
        part.WriteNumber(node.ModifiedIndex);
        part.WriteTime(node.Deadline);
        if (node.Lease != 0)
        {
            part.WriteNumber(node.Lease);
        }

        if (node.Children is not { } children)
        {
            part.WriteBytes(node.Content.Span);
            return;
        }

        part.WriteCount(children.Count);
        foreach (var (name, child) in children)
        {
            part.WriteText(name);
            WriteNode(part, child, writePart);
        }
    }

    private static byte MarkOf(StoreNode node) => node switch
    {
        { IsImplicit: true } => ImplicitDirectoryMark,
        { IsDirectory: true } => DirectoryMark,
        { Lease: not 0 } => LeasedFileMark,
        _ => FileMark,
    };

    private static void PassIfFull(RentedBuffer part, Action<ReadOnlySpan<byte>> writePart)
    {
        if (part.Length >= PartSize)
        {
            writePart(part.Written);
            part.Clear();
        }
    }

    private static StoreNode ReadNode(ref FieldReader reader, ulong snapshotIndex, int depth)
    {
        if (depth > MaximumDepth)
        {
            throw new InvalidDataException($"a key has more than {MaximumDepth} components");
        }

        byte mark = reader.Byte();
        ulong created = reader.Number();
        ulong modified = reader.Number();
        var deadline = reader.Time();
        if (mark is not (DirectoryMark or ImplicitDirectoryMark))
        {
            long lease = mark == LeasedFileMark ? (long)reader.Number() : 0;
            return StoreNode.File(reader.Bytes(), modified, deadline, lease) with { CreatedIndex = created };
        }

        var children = ChildMap.Empty;
        for (int count = reader.Count(); count > 0; count--)
        {
            children = children.With(reader.Text(), ReadNode(ref reader, snapshotIndex, depth + 1));
        }

        var directory = StoreNode.Directory(modified, deadline) with { CreatedIndex = created, IsImplicit = mark == ImplicitDirectoryMark };
        return directory.Holding(children, snapshotIndex);
    }
}
