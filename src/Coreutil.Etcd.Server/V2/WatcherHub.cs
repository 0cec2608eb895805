using System.Collections.Immutable;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// Passes events to the watchers of their keys. The applier publishes events, and requests register watchers. One lock covers both, so a watcher misses no
/// event between its replay of the history and its first live event.
/// </summary>
internal sealed class WatcherHub
{
    private readonly Lock _lock = new();
    private readonly EventWindow _window;
    private EventHistory _history;
    private readonly Dictionary<string, HashSet<Watcher>> _watchers = new(StringComparer.Ordinal);

    /// <param name="historyStartsAfter">The index before the first event of <paramref name="past"/>, or before the first published event.</param>
    public WatcherHub(EventWindow window, ulong historyStartsAfter, IEnumerable<ReadOnlyMemory<byte>> past)
    {
        _window = window;
        _history = HistoryOf(historyStartsAfter, past);
    }

    /// <summary>Replaces the history after a snapshot from the leader. All watches end, and their clients ask again from their last index.</summary>
    public void Restore(ulong historyStartsAfter, IEnumerable<ReadOnlyMemory<byte>> past)
    {
        lock (_lock)
        {
            _history = HistoryOf(historyStartsAfter, past);
        }

        EndAll();
    }

    /// <summary>Ends all watches, because this member no longer receives all events.</summary>
    public void EndAll()
    {
        lock (_lock)
        {
            foreach (var watcher in _watchers.Values.SelectMany(list => list))
            {
                watcher.End();
            }
        }
    }

    public int Count { get; private set; }

    /// <summary>The bytes of large values that may wait for a watcher. The history usually keeps as many, and shares them.</summary>
    public long MostPendingBytes => Math.Clamp(_window.Bytes, 64 << 20, 256 << 20);

    public (int Events, long Bytes) HistorySize
    {
        get
        {
            lock (_lock)
            {
                return _history.Size;
            }
        }
    }

    /// <summary>The newest events, for a snapshot.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Newest(EventWindow maximum)
    {
        lock (_lock)
        {
            return _history.Newest(maximum);
        }
    }

    /// <summary>
    /// Watches a key from an index on. 0 means from now on. The refusal is 401 if the history no longer contains the index.
    /// </summary>
    /// <param name="batch">The maximum number of past events for a watch that is no stream.</param>
    public (Watcher? Watcher, EtcdError? Refusal) Register(
        string key, bool isRecursive, bool isStream, ulong sinceIndex, Func<StoreView> current, int batch = 1, bool skipsHidden = false)
    {
        lock (_lock)
        {
            var view = current();
            if (sinceIndex > 0 && sinceIndex < _history.Oldest)
            {
                return (null, new EtcdError(
                    EtcdErrorCode.EventIndexCleared, $"the requested history has been cleared [{_history.Oldest}/{sinceIndex}]", view.Index));
            }

            ImmutableArray<ulong> backlog = sinceIndex == 0 ? [] : _history.Since(
                sinceIndex, key, isRecursive, isStream ? int.MaxValue : batch, view.LastChangeOf(KeyPath.Parse(key)), skipsHidden);
            var watcher = new Watcher(this, key, isRecursive, sinceIndex, view.Index, backlog);
            Add(watcher);
            return (watcher, null);
        }
    }

    public void Publish(StoreEvent occurred)
    {
        lock (_lock)
        {
            _history.Add(occurred);
            if (Count == 0 || occurred.Space != StoreSpace.Keys || occurred.IsRefresh)
            {
                return;
            }

            string key = occurred.Event.Node.Key;
            var notice = new Notice(occurred.Event);
            if (occurred.Event.IsRemoval)
            {
                // As in upstream etcd, a watcher of the removed key itself receives the event twice. A stream shows both.
                Notify(key, notice);
            }

            Notify(key, notice);
            for (int slash = key.LastIndexOf('/'); slash >= 0; slash = slash == 0 ? -1 : key.LastIndexOf('/', slash - 1))
            {
                var above = key.AsSpan(0, Math.Max(slash, 1));
                if (!KeyPath.IsHiddenBelow(above, key))
                {
                    Notify(above, notice, onlyRecursive: true);
                }
            }

            if (occurred.Removed is { } removed)
            {
                NotifyBelow(key, removed, notice);
            }
        }
    }

    internal StoreEvent? FindPast(ulong index)
    {
        lock (_lock)
        {
            return _history.Find(index);
        }
    }

    internal void Remove(Watcher watcher)
    {
        lock (_lock)
        {
            if (_watchers.TryGetValue(watcher.Key, out var list) && list.Remove(watcher))
            {
                Count--;
                if (list.Count == 0)
                {
                    _watchers.Remove(watcher.Key);
                }
            }
        }
    }

    private EventHistory HistoryOf(ulong startsAfter, IEnumerable<ReadOnlyMemory<byte>> past)
    {
        var history = new EventHistory(_window, startsAfter);
        foreach (var encoded in past)
        {
            history.Add(EventCodec.Decode(encoded));
        }

        return history;
    }

    private void Add(Watcher watcher)
    {
        if (!_watchers.TryGetValue(watcher.Key, out var list))
        {
            _watchers[watcher.Key] = list = [];
        }

        list.Add(watcher);
        Count++;
    }

    /// <summary>Notifies the watchers of keys that existed below a removed directory. Watchers of other keys receive nothing (etcd.md §1.9).</summary>
    private void NotifyBelow(string directory, StoreNode removed, Notice notice)
    {
        string prefix = directory + "/";
        foreach (string watched in _watchers.Keys.Where(watched => watched.StartsWith(prefix, StringComparison.Ordinal)))
        {
            if (removed.Find(KeyPath.Parse(watched[directory.Length..]).Components) is not null)
            {
                Notify(watched, notice);
            }
        }
    }

    private void Notify(ReadOnlySpan<char> watched, Notice notice, bool onlyRecursive = false)
    {
        if (_watchers.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(watched, out var list))
        {
            foreach (var watcher in list)
            {
                if (notice.Index >= watcher.SinceIndex && (watcher.IsRecursive || !onlyRecursive))
                {
                    watcher.Offer(notice);
                }
            }
        }
    }
}
