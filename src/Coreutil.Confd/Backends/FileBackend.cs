using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends;

/// <summary>Reads YAML and JSON files and merges them in order. For a directory, it reads all files below it that match the filter.</summary>
internal sealed class FileBackend(ConfdSettings settings, TimeProvider time, Action<string> warn) : IBackend
{
    /// <summary>The interval of regular checks. They find changes whose notification was lost, and read files again that were incomplete before.</summary>
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _longestSharing = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly KeyFiles _files = new(settings, warn);
    private readonly FileNotices _notices = new(settings.Files);
    private Reading? _last;

    public Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel)
    {
        lock (_lock)
        {
            if (_last is null || !CanShare(_last, request))
            {
                // A change during the reading must cause another one, so the notices are counted before it.
                long notices = _notices.Count;
                _files.Read();
                _last = new Reading(request.Pass, notices, time.GetTimestamp());
            }

            return Task.FromResult<IReadOnlyList<KeyValuePair<string, string>>>(_files.Keys.StartingWith(request.Keys.Select(PrefixOf)));
        }
    }

    public async IAsyncEnumerable<BackendChange> WatchAsync(string prefix, [EnumeratorCancellation] CancellationToken cancel)
    {
        var notices = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
        Action listener = () => notices.Writer.TryWrite(true);
        try
        {
            _notices.Add(listener);
            yield return new BackendChange(Key: null);
            while (true)
            {
                using var pause = CancellationTokenSource.CreateLinkedTokenSource(cancel);
                var notice = notices.Reader.WaitToReadAsync(pause.Token).AsTask();
                await Task.WhenAny(notice, Task.Delay(_look, time, pause.Token));
                await pause.CancelAsync();
                cancel.ThrowIfCancellationRequested();
                while (notices.Reader.TryRead(out _))
                {
                }

                yield return new BackendChange(Key: null);
            }
        }
        finally
        {
            _notices.Remove(listener);
        }
    }

    public void Dispose()
    {
        // The last watch disposes the watchers.
    }

    /// <summary>
    /// Reading large files for each resource would take quadratic time, so the resources share a reading while nothing suggests a change:
    /// within one pass, or in a watch until the next notification.
    /// </summary>
    private bool CanShare(Reading last, KeyRequest request)
    {
        bool isSamePass = request.Pass is not null && request.Pass == last.Pass;
        bool isRecent = last.Notices == _notices.Count && time.GetElapsedTime(last.End) < _longestSharing;
        return !_files.AreCheap && isRecent && (isSamePass || _notices.HasListeners);
    }

    /// <summary>The fork reads a key that ends with <c>/*</c> as the key without it.</summary>
    private string PrefixOf(string key) => settings.IsForkForm && key.EndsWith("/*", StringComparison.Ordinal) ? key[..^2] : key;

    private sealed record Reading(object? Pass, long Notices, long End);
}
