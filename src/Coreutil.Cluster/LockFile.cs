namespace Coreutil.Cluster;

/// <summary>Keeps two commands from doing the same work. Only its owner can open the file, so no other user can hold the lock.</summary>
internal static class LockFile
{
    private const int WouldBlock = 11;

    /// <summary>Returns a lock that lasts until it is disposed or the process ends, or null if another process has it.</summary>
    public static FileStream? TryTake(string path)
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
            return null;
        }
    }
}
