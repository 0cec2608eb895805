using Coreutil.Core.Files;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Import;

/// <summary>
/// Makes a new data directory from the v2 store of upstream etcd. The result has no members, so it starts like a backup, with
/// <c>--force-new-cluster</c>.
/// </summary>
public static class DataDirectoryImport
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <param name="walDirectory">Empty: the log is inside <paramref name="source"/>.</param>
    /// <param name="now">Only the report uses the time. The keys keep their deadlines.</param>
    /// <exception cref="EtcdStartException">The source cannot be imported. The message says why.</exception>
    public static ImportReport Run(string source, string walDirectory, string target, DateTimeOffset now)
    {
        try
        {
            CheckTarget(source, target);
            var (view, position, version, warnings) = UpstreamMember.Read(source, walDirectory);
            var counts = new KeyCounts(view.Keys, now);
            if (counts.LongestKey > new EtcdConfig().MaximumKeyBytes)
            {
                warnings = warnings.Add($"a key has {counts.LongestKey} bytes, so requests for it need a higher --max-key-bytes");
            }

            Write(target, new StoreSnapshot(position, view with { Cluster = StoreNode.Root }, History: []));
            bool isEnabled = view.Auth.Find(["2", "enabled"])?.Value == "true";
            return new ImportReport(version.ToString(2), view.Index, counts, CountOf("users"), CountOf("roles"), isEnabled, warnings);

            int CountOf(string kind) => view.Auth.Find(["2", kind])?.Children?.Count ?? 0;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot import {source}: {failure.Reason()}", failure);
        }
    }

    private static void CheckTarget(string source, string target)
    {
        if (WithSlash(target).StartsWith(WithSlash(source), StringComparison.Ordinal))
        {
            throw new IOException($"{target} is part of the source, which must stay unchanged: name a new directory outside it");
        }

        var names = Directory.Exists(target) ? Directory.EnumerateFileSystemEntries(target).Select(Path.GetFileName) : [];
        if (names.FirstOrDefault(name => name != "lost+found") is { } found)
        {
            throw new IOException($"{target} is not empty, because it holds {found}: name a new directory");
        }

        static string WithSlash(string path) => Path.GetFullPath(path).TrimEnd('/') + "/";
    }

    /// <summary>The files get their place by one rename. etcd refuses a directory in which a crash has left the staged files.</summary>
    private static void Write(string target, StoreSnapshot snapshot)
    {
        Directory.CreateDirectory(target, OwnerOnly);
        string staged = Directory.CreateDirectory(Path.Combine(target, OriginalData.UnfinishedImport), OwnerOnly).FullName;
        try
        {
            SnapshotFile.Write(Directory.CreateDirectory(Path.Combine(staged, "snap"), OwnerOnly).FullName, snapshot);
            using (var segments = new WalDirectory(Directory.CreateDirectory(Path.Combine(staged, "wal"), OwnerOnly).FullName))
            {
                var (log, _) = WriteAheadLog.Open(segments, MemberIdentity.Random() + MemberIdentity.OfBackup, snapshot.Position);
                log.Append(new HardState(snapshot.Position.Term, null, snapshot.Position.Index), []);
            }

            WalDirectory.SyncDirectory(staged);
            Directory.Move(staged, Path.Combine(target, "member"));
        }
        catch (IOException)
        {
            // The empty folder stays, so that nobody starts an empty store without authentication here.
            Array.ForEach(Directory.GetDirectories(staged), folder => Directory.Delete(folder, recursive: true));
            throw;
        }

        WalDirectory.SyncDirectory(target);
        WalDirectory.SyncDirectory(Path.Combine(target, ".."));
    }
}
