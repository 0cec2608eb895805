using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Import;

/// <summary>Writes a data directory that has one snapshot and an empty log.</summary>
internal static class NewDataDirectory
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    public static void DemandEmpty(string target)
    {
        var names = Directory.Exists(target) ? Directory.EnumerateFileSystemEntries(target).Select(Path.GetFileName) : [];
        if (names.FirstOrDefault(name => name != "lost+found" && !IsLeftByFailure(name)) is { } found)
        {
            throw new IOException($"{target} is not empty, because it holds {found}: name a new directory");
        }

        bool IsLeftByFailure(string? name) =>
            name == OriginalData.UnfinishedImport && !Directory.EnumerateFileSystemEntries(Path.Combine(target, name)).Any();
    }

    /// <summary>The files get their place by one rename. etcd refuses a directory in which a crash has left the staged files.</summary>
    /// <param name="walDirectory">Empty: the log is inside <paramref name="target"/>.</param>
    /// <param name="writer">The IDs in the log.</param>
    public static void Write(string target, string walDirectory, ISnapshot snapshot, string writer)
    {
        Directory.CreateDirectory(target, OwnerOnly);
        string staged = Directory.CreateDirectory(Path.Combine(target, OriginalData.UnfinishedImport), OwnerOnly).FullName;
        try
        {
            SnapshotFile.Write(Directory.CreateDirectory(Path.Combine(staged, "snap"), OwnerOnly).FullName, snapshot);
            string logPath = walDirectory.Length > 0 ? walDirectory : Path.Combine(staged, "wal");
            using (var segments = new WalDirectory(Directory.CreateDirectory(logPath, OwnerOnly).FullName))
            {
                var (log, _) = WriteAheadLog.Open(segments, writer, snapshot.Position);
                log.Append(new HardState(snapshot.Position.Term, null, snapshot.Position.Index), []);
            }

            WalDirectory.SyncDirectory(staged);
            Directory.Move(staged, Path.Combine(target, "member"));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The empty folder stays, so that nobody starts an empty store without authentication here.
            Array.ForEach(Directory.GetDirectories(staged), folder => Directory.Delete(folder, recursive: true));
            throw;
        }

        WalDirectory.SyncDirectory(target);
        WalDirectory.SyncDirectory(Path.Combine(target, ".."));
    }
}
