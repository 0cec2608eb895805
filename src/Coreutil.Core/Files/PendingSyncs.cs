namespace Coreutil.Core.Files;

/// <summary>Collects what a batch has changed, so that it waits only once for each directory. Not thread-safe.</summary>
public sealed class PendingSyncs
{
    private readonly HashSet<string> _directories = new(StringComparer.Ordinal);
    private readonly HashSet<string> _fileSystems = new(StringComparer.Ordinal);

    /// <summary>For a directory with changed names, whose files are on the disk already.</summary>
    public void AddDirectory(string directory) => _directories.Add(directory);

    /// <summary>For the work of another program.</summary>
    public void AddFileSystemOf(string path) => _fileSystems.Add(path);

    /// <exception cref="IOException">The disk has failed.</exception>
    public void Sync()
    {
        Durable.SyncFileSystemsOf(_fileSystems);
        foreach (string directory in _directories.Where(Directory.Exists))
        {
            Durable.SyncNames(directory);
        }

        _fileSystems.Clear();
        _directories.Clear();
    }
}
