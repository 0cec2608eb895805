using System.Buffers.Binary;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.Import;

public sealed record SnapshotStatus(uint Hash, long Revision, long Keys, long Bytes);

/// <summary>Reads a file of <c>snapshot save</c>, from coreutil's etcd or upstream's. Damage is an <see cref="IOException"/>.</summary>
public static class SavedFile
{
    /// <summary>Gives a received file its name if it is complete. The file must be on the disk.</summary>
    public static void Commit(string staged, string path)
    {
        using (var file = Open(staged))
        {
            _ = SavedSnapshot.Verify(file) ?? throw new IOException("the member has sent an incomplete snapshot: try again");
        }

        File.Move(staged, path, overwrite: true);
        WalDirectory.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
    }

    public static SnapshotStatus StatusOf(string path)
    {
        using var file = Open(path);
        var (snapshot, hash) = Read(file);
        return snapshot?.View.V3 is { } view
            ? new(hash, view.Revision, view.Keys.Count, file.Length)
            : BoltFile.StatusOf(file.SafeFileHandle) ?? throw Damage(file);
    }

    /// <summary>The snapshot is null if the file is from upstream etcd.</summary>
    internal static (StoreSnapshot? Snapshot, uint Hash) Read(string path)
    {
        using var file = Open(path);
        return Read(file);
    }

    private static FileStream Open(string path) =>
        Directory.Exists(path) ? throw new IOException($"{path} is a directory: name the file of 'snapshot save'") : File.OpenRead(path);

    private static (StoreSnapshot? Snapshot, uint Hash) Read(FileStream file)
    {
        if (!file.CanSeek)
        {
            throw new IOException($"{file.Name} is a pipe: write the snapshot to a file first");
        }

        uint hash = BinaryPrimitives.ReadUInt32BigEndian(SavedSnapshot.Verify(file) ?? throw Damage(file));
        return (SnapshotFile.ReadHead(file) is { } position ? SnapshotCodec.Read(position, file) : null, hash);
    }

    private static IOException Damage(FileStream file) =>
        new($"{file.Name} is damaged or incomplete, or is not from 'snapshot save': use another backup");
}
