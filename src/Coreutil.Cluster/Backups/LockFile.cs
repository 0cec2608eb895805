namespace Coreutil.Cluster.Backups;

/// <summary>Keeps two backups or two restores from working in one directory.</summary>
internal static class LockFile
{
    private const int WouldBlock = 11;

    /// <summary>Returns a lock that lasts until it is disposed or the process ends.</summary>
    /// <exception cref="BackupException">Another process has the lock.</exception>
    public static FileStream Take(string path, string refusal)
    {
        try
        {
            return new(path, new FileStreamOptions
            {
                Mode = FileMode.OpenOrCreate,
                Access = FileAccess.ReadWrite,
                Share = FileShare.None,
                UnixCreateMode = PrivateFiles.FileMode,
            });
        }
        catch (IOException held) when (held.HResult == WouldBlock)
        {
            throw new BackupException(refusal, held);
        }
    }
}
