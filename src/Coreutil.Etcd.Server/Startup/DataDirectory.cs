using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Wal;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>The data directory, private to its owner and locked against a second process for as long as this object lives.</summary>
internal sealed class DataDirectory : IDisposable
{
    private readonly SafeFileHandle _lock;

    private DataDirectory(EtcdConfig config, SafeFileHandle locked) => (WalPath, SnapshotPath, _lock) = (WalPathOf(config), SnapshotPathOf(config), locked);

    public string WalPath { get; }

    public string SnapshotPath { get; }

    /// <summary>Whether a member has written here before. If so, the flags that create a member have no effect.</summary>
    public static bool HasMember(EtcdConfig config) =>
        HasLog(WalPathOf(config)) || HasFile(SnapshotPathOf(config), SnapshotFile.Extension)
        || LogPlace.Find(SnapshotPathOf(config)) is not null;

    /// <summary>Suffix of the path at which <see cref="ForcedCluster"/> writes the new log.</summary>
    public const string Staged = ".new";

    public static bool HasLog(string path) => HasFile(path, LogReader.Extension);

    private static bool HasFile(string path, string extension) =>
        Directory.Exists(path) && Directory.EnumerateFiles(path, "*" + extension).Any();

    public static DataDirectory Open(EtcdConfig config)
    {
        string path = config.EffectiveDataDirectory;
        try
        {
            if (OriginalData.Refuse(path, WalPathOf(config)) is { } refusal)
            {
                throw new EtcdStartException(refusal);
            }

            const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
            Directory.CreateDirectory(path, OwnerOnly);
            Directory.CreateDirectory(Path.Combine(path, "member"), OwnerOnly);
            var locked = Lock(path);
            var opened = new DataDirectory(config, locked);
            if (HasLog(opened.WalPath + Staged) && !HasLog(opened.WalPath))
            {
                // The process crashed while it replaced the log. The snapshot already belongs to the new one.
                if (Directory.Exists(opened.WalPath))
                {
                    Directory.Delete(opened.WalPath);
                }

                Directory.Move(opened.WalPath + Staged, opened.WalPath);
            }

            Directory.CreateDirectory(opened.WalPath, OwnerOnly);
            Directory.CreateDirectory(opened.SnapshotPath, OwnerOnly);
            return opened;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot use the data directory {Path.GetFullPath(path)}: {failure.Reason()}", failure);
        }
    }

    private static string WalPathOf(EtcdConfig config) =>
        config.WalDirectory.Length > 0 ? config.WalDirectory : Path.Combine(config.EffectiveDataDirectory, "member", "wal");

    private static string SnapshotPathOf(EtcdConfig config) => Path.Combine(config.EffectiveDataDirectory, "member", "snap");

    public void Dispose() => _lock.Dispose();

    /// <summary>FileShare.None is flock(LOCK_EX | LOCK_NB). The kernel releases the lock when the process ends, also after a crash.</summary>
    private static SafeFileHandle Lock(string path)
    {
        try
        {
            return File.OpenHandle(Path.Combine(path, "member", "lock"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException failure) when (failure.HResult == LibC.TryAgain)
        {
            throw new EtcdStartException($"{path} is in use by another process: stop it, or choose another --data-dir", failure);
        }
    }
}
