using System.Buffers.Binary;
using System.Security.Cryptography;
using Coreutil.Core.Packing;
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

    /// <summary>Reads the store. Returns the checksum of the file with it.</summary>
    /// <param name="mayLackChecksum">The file may be a plain copy of upstream's database.</param>
    /// <param name="warn">Gets what differs from the source.</param>
    internal static (StoreSnapshot Snapshot, uint Hash) Read(string path, bool mayLackChecksum, Action<string> warn)
    {
        using var file = Open(path);
        bool isPlainCopy = file is { CanSeek: true, Length: > 0 } && file.Length % SavedSnapshot.Sector == 0;
        if (!isPlainCopy && Read(file) is ({ } own, var hash))
        {
            return own.View.V3 is null ? throw Damage(file) : (own, hash);
        }

        var database = UpstreamDatabase.Read(file.SafeFileHandle) ?? throw Damage(file);
        if (isPlainCopy && !mayLackChecksum)
        {
            throw new IOException($"{path} has no checksum at its end: if it is a copy of member/snap/db, add --skip-hash-check");
        }

        if (database.Accounts.NameOfGuests is { } name)
        {
            warn($"The role guest is now {name}, because coreutil gives the role guest to clients without a login");
        }

        // Only who has the file can know the secret, and the hash shows too little of it.
        file.Position = 0;
        byte[] digest = HMACSHA512.HashData("coreutil restore"u8, file);
        var view = database.ToView(tokenSecret: Convert.ToHexStringLower(digest.AsSpan(^32)));
        return (new(new(Term: 1, Index: 1), view, History: []), BinaryPrimitives.ReadUInt32BigEndian(digest));
    }

    private static FileStream Open(string path) =>
        Directory.Exists(path) ? throw new IOException($"{path} is a directory: name the file of 'snapshot save'") : File.OpenRead(path);

    /// <summary>The snapshot is null if the file is from upstream etcd.</summary>
    private static (StoreSnapshot? Snapshot, uint Hash) Read(FileStream file)
    {
        if (!file.CanSeek)
        {
            throw new IOException($"{file.Name} is a pipe: write the snapshot to a file first");
        }

        uint hash = BinaryPrimitives.ReadUInt32BigEndian(SavedSnapshot.Verify(file) ?? throw Damage(file));
        return (SnapshotFile.ReadHead(file) is { } position ? SnapshotCodec.Read(position, file) : null, hash);
    }

    private static IOException Damage(FileStream file) => new(
        PackedFile.Explain(file.Name) ?? $"{file.Name} is damaged or incomplete, or is not from 'snapshot save': use another backup");
}
