using System.Threading.Channels;
using Coreutil.Core.Tasks;

namespace Coreutil.Confd.Watching;

/// <summary>The kind of an edit. A later value includes the earlier ones.</summary>
internal enum ConfigurationChange
{
    Templates,
    Resources,
}

/// <summary>
/// Detects edits below the configuration directory. Notifications report most of them at once. A regular check finds the others: directories that are created
/// later, links, and file systems without notifications.
/// </summary>
internal sealed class ConfigurationWatch : IDisposable
{
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(5);

    /// <summary>An editor may write a file several times for one edit.</summary>
    private static readonly TimeSpan _settling = TimeSpan.FromMilliseconds(100);

    private readonly Channel<ConfigurationChange> _notices = Channel.CreateBounded<ConfigurationChange>(
        new BoundedChannelOptions(64) { FullMode = BoundedChannelFullMode.DropOldest });

    private readonly Channel<bool> _asked = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    private string _directory;
    private readonly TimeProvider _time;
    private FileSystemWatcher? _watcher;
    private Dictionary<string, (DateTime, long)> _seen = [];

    public ConfigurationWatch(string directory, TimeProvider time)
    {
        _directory = directory;
        _time = time;
    }

    /// <summary>Starts to detect edits.</summary>
    public void Start()
    {
        _directory = Path.GetFullPath(_directory);
        _watcher = TryWatch();
        _seen = Stamp();
    }

    /// <summary>Requests a reload, as if a resource had been edited. SIGHUP calls it.</summary>
    public void Ask()
    {
        _asked.Writer.TryWrite(true);
        _notices.Writer.TryWrite(ConfigurationChange.Resources);
    }

    /// <summary>Returns the next change. Edits within a short time count as one.</summary>
    public async Task<ConfigurationChange> NextAsync(CancellationToken cancel)
    {
        while (true)
        {
            if (await NoticeAsync(cancel) is { } change)
            {
                await Task.Delay(_settling, _time, cancel);
                while (_notices.Reader.TryRead(out var further))
                {
                    change = further > change ? further : change;
                }

                _seen = Stamp();
                return change;
            }

            _watcher ??= TryWatch();
            var now = Stamp();
            foreach (string path in now.Except(_seen).Concat(_seen.Except(now)).Select(file => file.Key))
            {
                Tell(path);
            }

            _seen = now;
        }
    }

    /// <summary>Returns after the given time, or when a reload is requested. Edits do not shorten the time.</summary>
    public Task AskedWithinAsync(TimeSpan limit, CancellationToken cancel) => _asked.Reader.ReadWithinAsync(limit, _time, cancel);

    public void Dispose() => _watcher?.Dispose();

    /// <summary>Waits for a notification. Returns null if a regular check is due.</summary>
    private Task<ConfigurationChange?> NoticeAsync(CancellationToken cancel) => _notices.Reader.ReadWithinAsync(_look, _time, cancel);

    private FileSystemWatcher? TryWatch()
    {
        if (!Directory.Exists(_directory))
        {
            return null;
        }

        var watcher = new FileSystemWatcher(_directory) { IncludeSubdirectories = true };
        watcher.Changed += (_, edit) => Tell(edit.FullPath);
        watcher.Created += (_, edit) => Tell(edit.FullPath);
        watcher.Deleted += (_, edit) => Tell(edit.FullPath);
        watcher.Renamed += (_, edit) => Tell(edit.FullPath);
        watcher.Error += (_, _) => Ask();
        try
        {
            watcher.EnableRaisingEvents = true;
            return watcher;
        }
        catch (IOException)
        {
            // Other programs use all inotify instances of the host. The regular checks continue, and the next one tries again.
            watcher.Dispose();
            return null;
        }
    }

    /// <summary>Reports an edit of a resource, template or partial. It ignores the temporary files of editors and of confd itself.</summary>
    private void Tell(string path)
    {
        string below = Path.GetRelativePath(_directory, path);
        if (below.StartsWith("conf.d/", StringComparison.Ordinal) && below.EndsWith("toml", StringComparison.Ordinal))
        {
            _notices.Writer.TryWrite(ConfigurationChange.Resources);
        }
        else if (below.Split('/') is ["templates" or "partials", .., var name] && !name.StartsWith('.'))
        {
            _notices.Writer.TryWrite(ConfigurationChange.Templates);
        }
    }

    private Dictionary<string, (DateTime Written, long Length)> Stamp()
    {
        try
        {
            return Directory.Exists(_directory)
                ? new DirectoryInfo(_directory).EnumerateFiles("*", SearchOption.AllDirectories)
                    .ToDictionary(file => file.FullName, file => (file.LastWriteTimeUtc, file.Exists ? file.Length : 0), StringComparer.Ordinal)
                : [];
        }
        catch (Exception vanished) when (vanished is IOException or UnauthorizedAccessException)
        {
            // The next check tries again.
            return _seen;
        }
    }
}
