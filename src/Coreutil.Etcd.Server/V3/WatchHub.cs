using System.Threading.Channels;

namespace Coreutil.Etcd.Server.V3;

/// <summary>
/// Tells the watches of v3 when the history has changes for them. A watch has no queue and reads the history itself, so a slow one costs
/// no memory. The watches are found by the common prefixes of their ranges, so a change costs nothing for the watches of other keys.
/// </summary>
internal sealed class WatchHub(V3View? start)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<byte[], HashSet<Watch>> _byPrefix = new(ByteKeys.Comparer);

    /// <summary>How many prefixes have each length.</summary>
    private readonly Dictionary<int, int> _lengths = [];

    private V3View? _view = start;

    public int Count { get; private set; }

    /// <summary>Returns the present revision.</summary>
    /// <param name="firstRevision">0 means the one after the present.</param>
    public long Add(Watch watch, long firstRevision)
    {
        lock (_lock)
        {
            if (!_byPrefix.TryGetValue(watch.Prefix, out var watches))
            {
                _byPrefix[watch.Prefix] = watches = [];
                _lengths[watch.Prefix.Length] = _lengths.GetValueOrDefault(watch.Prefix.Length) + 1;
            }

            watches.Add(watch);
            Count++;
            long revision = _view!.Revision;
            watch.NextRevision = firstRevision == 0 ? revision + 1 : firstRevision;
            if (watch.NextRevision <= revision)
            {
                watch.FallBehind(watch.NextRevision, revision);
            }

            return revision;
        }
    }

    public void Remove(Watch watch)
    {
        lock (_lock)
        {
            var watches = _byPrefix[watch.Prefix];
            watches.Remove(watch);
            Count--;
            if (watches.Count == 0 && _byPrefix.Remove(watch.Prefix) && --_lengths[watch.Prefix.Length] == 0)
            {
                _lengths.Remove(watch.Prefix.Length);
            }
        }
    }

    /// <summary>Takes the view after a command.</summary>
    public void Publish(V3View view)
    {
        lock (_lock)
        {
            int first = Count == 0 ? view.History.Count : view.History.PlaceOf(_view!.Revision + 1);
            _view = view;
            for (int place = first; place < view.History.Count; place++)
            {
                Notify(view.History[place]);
            }
        }
    }

    /// <summary>Lets go of all keys until <see cref="Restore"/>. A watch that is behind finds its revision compacted.</summary>
    public void Release()
    {
        lock (_lock)
        {
            _view = _view is { Revision: var last } ? new(last, KeyIndex.Empty, LeaseTable.Empty, RevisionLog.From(last + 1)) : null;
        }
    }

    /// <summary>Takes the view of a snapshot. It has the history, so the watches go on unless that is compacted.</summary>
    public void Restore(V3View view)
    {
        lock (_lock)
        {
            foreach (var watch in _byPrefix.Values.SelectMany(watches => watches).Where(watch => watch.NextRevision <= view.Revision))
            {
                watch.FallBehind(_view!.Revision + 1, view.Revision);
            }

            _view = view;
        }
    }

    /// <summary>Returns the next changes of a watch that is behind. If more are left, it falls behind again.</summary>
    public WatchBatch Take(Watch watch)
    {
        // A watch that is behind keeps its position until this method moves it.
        var batch = WatchBatch.Of(Volatile.Read(ref _view)!, watch.Range, watch.NextRevision);
        if (batch.CompactedRevision != 0)
        {
            return batch;
        }

        lock (_lock)
        {
            watch.AdvanceTo(batch.Revision + 1);
        }

        return batch;
    }

    /// <summary>Returns the present revision if the watches have taken all their changes through it, and else null.</summary>
    public long? FindProgress(IEnumerable<Watch> watches)
    {
        lock (_lock)
        {
            // A client would resume a watch of the future too early if it heard of an earlier revision.
            return watches.Any(watch => watch.IsBehind || watch.NextRevision > _view!.Revision + 1) ? null : _view!.Revision;
        }
    }

    /// <summary>Returns the first revision from this one on that changes one of the ranges, or a later one after a compaction.</summary>
    public async Task<long> WaitForChangeAsync(KeyRange[] ranges, long firstRevision, CancellationToken cancel)
    {
        var behind = Channel.CreateUnbounded<Watch>();
        var watches = Array.ConvertAll(ranges, range => new Watch(0, range, behind.Writer));
        Array.ForEach(watches, watch => Add(watch, firstRevision));
        try
        {
            for (; ; )
            {
                var batch = Take(await behind.Reader.ReadAsync(cancel));
                if (batch.Count > 0 || batch.CompactedRevision != 0)
                {
                    return batch.Count > 0 ? batch.Changes.First().Revision : batch.Revision;
                }
            }
        }
        finally
        {
            Array.ForEach(watches, Remove);
        }
    }

    private void Notify(KeyChange change)
    {
        var byPrefix = _byPrefix.GetAlternateLookup<ReadOnlySpan<byte>>();
        byte[] key = change.Key;
        foreach (int length in _lengths.Keys)
        {
            if (length > key.Length || !byPrefix.TryGetValue(key.AsSpan(0, length), out var watches))
            {
                continue;
            }

            foreach (var watch in watches)
            {
                if (change.Revision >= watch.NextRevision && watch.Range.Contains(key))
                {
                    watch.FallBehind(change.Revision, change.Revision);
                }
            }
        }
    }
}
