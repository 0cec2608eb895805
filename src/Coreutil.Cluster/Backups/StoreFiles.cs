using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Startup;

namespace Coreutil.Cluster.Backups;

/// <summary>The data of this machine's etcd, and the new data that a restore prepares beside it.</summary>
/// <param name="WalDirectory">Empty: the log is in the data directory.</param>
internal sealed record StoreFiles(string DataDirectory, string WalDirectory)
{
    public bool HasData => EtcdServer.HasRunIn(new() { DataDirectory = DataDirectory, WalDirectory = WalDirectory });

    /// <summary>A data directory on the same file system, so that its content gets its place by one rename.</summary>
    public string Staged => Path.Combine(DataDirectory, "restoring");

    private string Member => Path.Combine(DataDirectory, "member");

    private string StagedMember => Path.Combine(Staged, "member");

    /// <inheritdoc cref="DataDirectoryBackup.ReadMembers"/>
    public Etcd.Api.Member[] ReadMembers() => [.. DataDirectoryBackup.ReadMembers(DataDirectory, WalDirectory)];

    /// <summary>Returns the path that the present data will get, or null if there is none.</summary>
    public string? ChooseKeptPath() => Directory.Exists(Member) ? FileKinds.FreePath($"{Member}.before-restore") : null;

    /// <summary>Proves that etcd does not run on the present data, and keeps it from starting.</summary>
    /// <exception cref="BackupException">etcd runs.</exception>
    public IDisposable? Lock(string refusal)
    {
        // etcd could not open a lock file that root has made.
        string path = Path.Combine(Member, "lock");
        return File.Exists(path) ? LockFile.TryTake(path) ?? throw new BackupException(refusal) : null;
    }

    public void ClearStaged() => HeldPath.Delete(Staged);

    /// <summary>Puts the new data in the place of the present data. A second call continues where the first one has ended.</summary>
    /// <param name="kept">The result of <see cref="ChooseKeptPath"/> before the first call.</param>
    public void Replace(string? kept)
    {
        if (!Directory.Exists(StagedMember))
        {
            return;
        }

        if (Directory.Exists(Member))
        {
            // A boot between two calls may have let etcd make another directory.
            PrivateFiles.Move(Member, FileKinds.FreePath(kept ?? $"{Member}.before-restore"));
        }

        using (var data = HeldPath.Open(DataDirectory))
        using (var staged = HeldPath.Open(StagedMember))
        {
            staged.SetOwnerOfAll(data.User, data.Group);
            if (WalDirectory.Length > 0)
            {
                ReplaceLog(kept, data);
            }
        }

        PrivateFiles.Move(StagedMember, Member);
        ClearStaged();
    }

    /// <summary>The files are copied, because the directory of the log is usually another disk.</summary>
    private void ReplaceLog(string? kept, HeldPath owner)
    {
        // The copy gets its name only when it is complete, so the name proves that the old files may go.
        string? copy = kept is null ? null : Path.Combine(kept, "wal-dir");
        if (copy is not null && !Directory.Exists(copy))
        {
            string unfinished = Directory.CreateDirectory($"{copy}.tmp", PrivateFiles.DirectoryMode).FullName;
            PrivateFiles.CopyAll(WalDirectory, unfinished);
            Durable.SyncNames(unfinished);
            PrivateFiles.Move(unfinished, copy);
        }

        Directory.CreateDirectory(WalDirectory, PrivateFiles.DirectoryMode);
        Array.ForEach(Directory.GetFiles(WalDirectory, "*.wal"), File.Delete);
        PrivateFiles.CopyAll(Path.Combine(StagedMember, "wal"), WalDirectory);
        Durable.SyncNames(WalDirectory);
        using var log = HeldPath.Open(WalDirectory);
        log.SetOwnerOfAll(owner.User, owner.Group);
    }
}
