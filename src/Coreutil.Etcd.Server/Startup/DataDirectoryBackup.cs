using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>
/// Copies a data directory of coreutil's etcd: its newest intact snapshot, and the entries after it. The member may be running. Every
/// copied byte is checked. The copy gets new IDs, because an old state of a member must never rejoin its cluster.
/// </summary>
public static class DataDirectoryBackup
{
    private const int Attempts = 3;

    /// <summary>Returns the warnings that a start on the source would log.</summary>
    /// <exception cref="EtcdStartException">The directory cannot be copied. The message says why.</exception>
    public static string[] Copy(string dataDirectory, string walDirectory, string backupDirectory, string backupWalDirectory)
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
                var log = CopySnapshot(segments, snapshots, snapshotsCopy);
                WriteLog(segmentsCopy, log.After, log.State, log.Entries);
                return [.. log.Remarks.Select(remark => Path.Join(segments, remark))];
            }
            catch (IOException)
            {
                // An unfinished copy would look like a backup with fewer entries.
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
    public static Task ReceiveAsync(Stream sent, string backupDirectory, CancellationToken cancel) =>
        ReceiveAsync(sent, isSaved: false, backupDirectory, cancel);

    /// <summary>Makes a backup from the file that <c>etcdctl snapshot save</c> of etcd 3 has fetched from a member.</summary>
    /// <exception cref="EtcdStartException">The file is no such snapshot, or the backup cannot be written.</exception>
    public static Task UnpackAsync(Stream saved, string backupDirectory, CancellationToken cancel) =>
        ReceiveAsync(saved, isSaved: true, backupDirectory, cancel);

    private static async Task ReceiveAsync(Stream sent, bool isSaved, string backupDirectory, CancellationToken cancel)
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
                await using (var file = new FileStream(staged, FileMode.CreateNew, FileAccess.ReadWrite))
                {
                    await sent.CopyToAsync(file, cancel);
                    if (isSaved)
                    {
                        SavedSnapshot.Unwrap(file);
                    }

                    file.Flush(flushToDisk: true);
                }

                if (SnapshotFile.PositionOf(staged) is not { } position)
                {
                    throw new IOException(isSaved
                        ? "the file is damaged, or is a snapshot of upstream etcd, which only upstream etcd can restore"
                        : "the member sent an incomplete backup; try again");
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
            throw new EtcdStartException($"cannot {(isSaved ? "unpack" : "back up")} to {backupDirectory}: {failure.Reason()}", failure);
        }
    }

    /// <summary>Reads and checks all data of a backup or of a member, which may be running. Returns the members that it records.</summary>
    /// <exception cref="EtcdStartException">The data is damaged or incomplete.</exception>
    public static ImmutableArray<Member> ReadMembers(string dataDirectory, string walDirectory)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                var stored = ReadComplete(WalOf(dataDirectory, walDirectory), Path.Combine(dataDirectory, "member", "snap"));
                var machine = new StoreStateMachine(stored.Snapshot, StoreSnapshot.HistoryWindow, TimeProvider.System);
                foreach (var entry in stored.Log.Entries)
                {
                    AppliedEntry.Apply(machine, entry);
                }

                return machine.Members;
            }
            catch (IOException failure) when (failure is FileNotFoundException or WalException && attempt < Attempts)
            {
                // A running member changes its files.
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                throw new EtcdStartException($"cannot read {dataDirectory}: {failure.Reason()}", failure);
            }
        }
    }

    /// <summary>Returns the log that continues the copied snapshot.</summary>
    private static LogReader CopySnapshot(string segments, string snapshots, string snapshotsCopy)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                var log = ReadComplete(segments, snapshots).Log;
                if (log.After.Index > 0)
                {
                    string name = SnapshotFile.NameOf(log.After);
                    Write(Path.Combine(snapshotsCopy, name), File.ReadAllBytes(Path.Combine(snapshots, name)));
                    WalDirectory.SyncDirectory(snapshotsCopy);
                }

                return log;
            }
            catch (IOException failure) when (failure is FileNotFoundException or WalException && attempt < Attempts)
            {
                // A running member deletes old files, and a batch that it writes during the read can look damaged.
            }
        }
    }

    /// <summary>Returns the ID of the member whose data this is, as the API writes it.</summary>
    /// <exception cref="IOException">The data is missing or damaged.</exception>
    public static string ReadMemberId(string dataDirectory, string walDirectory)
    {
        var stored = ReadComplete(WalOf(dataDirectory, walDirectory), Path.Combine(dataDirectory, "member", "snap"));
        return $"{MemberIdentity.Parse(stored.Log.Writer).Member:x}";
    }

    private static StoredData ReadComplete(string segments, string snapshots)
    {
        using var directory = new WalDirectory(segments);
        var stored = StoredData.Read(snapshots, directory);
        if (stored.Fault is not { } fault)
        {
            return stored.Log.Segments.Count > 0 ? stored : throw new IOException($"{segments} holds no log");
        }

        string upstream = stored.Log.Writer.Length == 0 ? " Use the upstream etcdctl for a data directory of upstream etcd." : "";
        throw new WalException(
            $"{fault}.{upstream} Back up another member, or copy the directory with 'cp -a' and start etcd on the copy, which tells how "
            + "to recover the intact data");
    }

    private static void DeleteFiles(string directory) => Array.ForEach(Directory.GetFiles(directory), File.Delete);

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
