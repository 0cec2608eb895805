using System.Collections.Immutable;

namespace Coreutil.Confd.Backends;

/// <summary>
/// Tells its listeners about changes in the directories of some files. All listeners share the watchers, because Linux allows a user only
/// 128 of them by default.
/// </summary>
internal sealed class FileNotices(ImmutableArray<string> sources)
{
    private readonly Lock _lock = new();
    private readonly List<FileSystemWatcher> _watchers = [];
    private volatile Action[] _listeners = [];
    private long _count;

    public bool HasListeners => _listeners.Length > 0;

    /// <summary>Grows with each change before a listener hears of it, and with each new listener, which may have missed a change.</summary>
    public long Count => Interlocked.Read(ref _count);

    /// <summary>The caller must remove the listener, also if this throws.</summary>
    public void Add(Action listener)
    {
        lock (_lock)
        {
            _listeners = [.. _listeners, listener];
            foreach (string directory in sources.Select(DirectoryOf).Where(Directory.Exists))
            {
                if (!_watchers.Exists(watcher => watcher.Path == directory))
                {
                    _watchers.Add(Watch(directory));
                }
            }

            Interlocked.Increment(ref _count);
        }
    }

    public void Remove(Action listener)
    {
        lock (_lock)
        {
            _listeners = Array.FindAll(_listeners, other => other != listener);
            if (!HasListeners)
            {
                _watchers.ForEach(watcher => watcher.Dispose());
                _watchers.Clear();
            }
        }
    }

    private FileSystemWatcher Watch(string directory)
    {
        var watcher = new FileSystemWatcher(directory) { IncludeSubdirectories = true };
        watcher.Changed += Notify;
        watcher.Created += Notify;
        watcher.Deleted += Notify;
        watcher.Renamed += Notify;
        watcher.EnableRaisingEvents = true;
        return watcher;
    }

    private void Notify(object sender, FileSystemEventArgs change)
    {
        Interlocked.Increment(ref _count);
        Array.ForEach(_listeners, listener => listener());
    }

    private static string DirectoryOf(string source) =>
        Directory.Exists(source) ? source : Path.GetDirectoryName(Path.GetFullPath(source)) ?? "/";
}
