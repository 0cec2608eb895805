using Coreutil.Core.Files;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>
/// Copies a data directory of coreutil's etcd. The member may be running. The log is copied before the snapshots, so that the copy lacks no entry. Every
/// copied byte is checked. The copy gets new member and cluster ids, because an old state of a member must never rejoin its cluster.
/// </summary>
public static class DataDirectoryBackup
{
    private const int Attempts = 3;
    private const string SegmentPattern = "*.wal";

    /// <exception cref="EtcdStartException">The directory cannot be copied. The message says why.</exception>
    public static void Copy(string dataDirectory, string walDirectory, string backupDirectory, string backupWalDirectory)
    {
        string snapshots = Path.Combine(dataDirectory, "member", "snap");
        string segments = WalOf(dataDirectory, walDirectory);
        string segmentsCopy = WalOf(backupDirectory, backupWalDirectory);
        string snapshotsCopy = Path.Combine(backupDirectory, "member", "snap");
        try
        {
            Prepare(segmentsCopy);
            Prepare(snapshotsCopy);
            try
            {
                CopyFiles(segments, snapshots, segmentsCopy, snapshotsCopy);
                GiveNewIds(segmentsCopy, snapshotsCopy);
            }
            catch (IOException)
            {
                // An unfinished copy still has the member's IDs, so it must not stay.
                DeleteFiles(segmentsCopy);
                DeleteFiles(snapshotsCopy);
                throw;
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot back up {dataDirectory} to {backupDirectory}: {failure.Reason()}", failure);
        }
    }

    /// <summary>Makes a backup from the snapshot that a running member sends (<c>/v2/backup</c>). The result is used like a copied data directory.</summary>
    /// <exception cref="EtcdStartException">The snapshot is incomplete, or the backup cannot be written.</exception>
    public static async Task ReceiveAsync(Stream sent, string backupDirectory, CancellationToken cancel)
    {
        string segments = WalOf(backupDirectory, "");
        string snapshots = Path.Combine(backupDirectory, "member", "snap");
        string staged = Path.Combine(snapshots, "received.tmp");
        try
        {
            Prepare(segments);
            Prepare(snapshots);
            try
            {
                await using (var file = new FileStream(staged, FileMode.CreateNew, FileAccess.Write))
                {
                    await sent.CopyToAsync(file, cancel);
                    file.Flush(flushToDisk: true);
                }

                if (SnapshotFile.PositionOf(staged) is not { } position)
                {
                    throw new IOException("the member sent an incomplete backup; try again");
                }

                File.Move(staged, Path.Combine(snapshots, SnapshotFile.NameOf(position)));
                WalDirectory.SyncDirectory(snapshots);
                WriteLog(segments, position, new HardState(position.Term, null, position.Index), []);
            }
            finally
            {
                File.Delete(staged);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot back up to {backupDirectory}: {failure.Reason()}", failure);
        }
    }

    private static void CopyFiles(string segments, string snapshots, string segmentsCopy, string snapshotsCopy)
    {
        for (int attempt = 1; !TryCopy(segments, snapshots, segmentsCopy, snapshotsCopy); attempt++)
        {
            DeleteFiles(segmentsCopy);
            if (attempt == Attempts)
            {
                throw new IOException("the running member deletes log segments faster than they can be copied");
            }
        }
    }

    private static void DeleteFiles(string directory) => Array.ForEach(Directory.GetFiles(directory), File.Delete);

    /// <summary>False if the member deleted a segment during the copy, because a new snapshot covers it.</summary>
    private static bool TryCopy(string segments, string snapshots, string segmentsCopy, string snapshotsCopy)
    {
        string[] names = [.. Directory.GetFiles(segments, SegmentPattern).Order(StringComparer.Ordinal)];
        if (names.Length == 0)
        {
            throw new IOException($"{segments} holds no log");
        }

        uint crc = 0;
        foreach (string name in names)
        {
            byte[] bytes;
            try
            {
                bytes = File.ReadAllBytes(name);
            }
            catch (FileNotFoundException)
            {
                return false;
            }

            crc = name == names[0] ? WalBatch.ChainStart(bytes) : crc;
            int length = LengthOf(name, bytes, ref crc);
            Write(Path.Combine(segmentsCopy, Path.GetFileName(name)), bytes.AsSpan(0, length));
        }

        foreach (string name in Directory.GetFiles(snapshots, "*" + SnapshotFile.Extension))
        {
            if (SnapshotFile.PositionOf(name) is not null)
            {
                Write(Path.Combine(snapshotsCopy, Path.GetFileName(name)), File.ReadAllBytes(name));
            }
        }

        WalDirectory.SyncDirectory(segmentsCopy);
        WalDirectory.SyncDirectory(snapshotsCopy);
        return true;
    }

    private static void GiveNewIds(string segments, string snapshots)
    {
        using var copied = new WalDirectory(segments);
        var files = MemberFiles.Open(snapshots, copied, writer: "");
        string staged = segments + ".new";
        Prepare(staged);
        WriteLog(staged, files.Snapshot.Position, files.Content.State, files.Content.Entries);
        Directory.Delete(segments, recursive: true);
        Directory.Move(staged, segments);
    }

    private static void WriteLog(string path, LogPosition covered, HardState state, IEnumerable<Entry> entries)
    {
        using var directory = new WalDirectory(path);
        var (log, _) = WriteAheadLog.Open(directory, MemberIdentity.Random() + MemberIdentity.OfBackup, covered);
        log.Append(state, []);
        foreach (var batch in entries.Chunk(1000))
        {
            log.Append(null, batch);
        }
    }

    /// <summary>The length of the complete batches in a segment. A batch that is being written now is not acknowledged yet, so the copy omits it.</summary>
    private static int LengthOf(string name, byte[] bytes, ref uint crc)
    {
        int offset = 0;
        for (; ; )
        {
            switch (WalBatch.Read(bytes, offset, ref crc))
            {
                case BatchReading.Good good:
                    offset += good.Size;
                    break;
                case BatchReading.End or BatchReading.Torn:
                    return offset;
                default:
                    throw new IOException(
                        $"{name} is damaged at byte {offset}, or is no log of coreutil's etcd (use the upstream etcdctl to back up a data directory of the upstream etcd)");
            }
        }
    }

    private static void Prepare(string directory)
    {
        Directory.CreateDirectory(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        foreach (string old in Directory.EnumerateFileSystemEntries(directory))
        {
            throw new IOException($"{directory} is not empty: it holds {Path.GetFileName(old)}");
        }
    }

    private static void Write(string path, ReadOnlySpan<byte> bytes)
    {
        using var file = new FileStream(
            path, new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite });
        file.Write(bytes);
        file.Flush(flushToDisk: true);
    }

    private static string WalOf(string dataDirectory, string walDirectory) => walDirectory.Length > 0 ? walDirectory : Path.Combine(dataDirectory, "member", "wal");
}
