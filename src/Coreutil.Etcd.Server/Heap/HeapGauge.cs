namespace Coreutil.Etcd.Server.Heap;

/// <summary>Each level begins above this percentage of the heap's limit. README.md says what it causes.</summary>
internal enum Pressure
{
    None = 0,
    Short = 70,
    Full = 80,
    Critical = 85,
}

/// <summary>
/// Knows how full the heap is. Only a collection tells objects from garbage, so the gauge forces one, but only near the limit.
/// </summary>
internal sealed class HeapGauge(IHeap heap, TimeProvider time)
{
    /// <summary>The growth after which the heap is measured again, and so the largest error of <see cref="LiveBytes"/>.</summary>
    private const int StepPercent = 5;
    private const int MostCommittedPercent = 90;

    /// <summary>Collections for waiting requests take at most a quarter of the time.</summary>
    private const int RestFactor = 3;
    private static readonly TimeSpan _shortestRest = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private (long Timestamp, TimeSpan Pause, long CommittedBytes)? _collection;
    private long _liveBytes;
    private long _changedBytes;
    private long _uncheckedBytes;

    /// <summary>Called after each forced collection, with its duration.</summary>
    public Action<TimeSpan>? OnCollected { get; set; }

    public long Limit { get; } = heap.Limit;

    /// <summary>The bytes in use. Without pressure they include garbage.</summary>
    public long LiveBytes => Volatile.Read(ref _liveBytes);

    /// <summary>The sum of all changes of the store. An old version of the store can hold as much as has changed since.</summary>
    public long ChangedBytes => Volatile.Read(ref _changedBytes);

    public long BytesAt(Pressure level) => Percent((int)level);

    public bool Is(Pressure level) => LiveBytes > BytesAt(level);

    /// <summary>Like <see cref="Is"/>, for a request that would be refused.</summary>
    public bool IsStill(Pressure level)
    {
        if (Is(level))
        {
            Refresh();
        }

        return Is(level);
    }

    public void CountChange(long bytes)
    {
        Interlocked.Add(ref _changedBytes, bytes);
        CountAllocation(bytes);
    }

    /// <summary>Looks at the heap only when enough bytes have come together, because that takes a lock of the collector.</summary>
    public void CountAllocation(long bytes)
    {
        if (Interlocked.Add(ref _uncheckedBytes, bytes) > Limit / 256)
        {
            Check(isAwaited: false);
        }
    }

    /// <summary>Finds out whether memory has become free, for a request that waits for it.</summary>
    public void Refresh() => Check(isAwaited: true);

    /// <inheritdoc cref="IHeap.Collect"/>
    public void Collect() => heap.Collect();

    private long Percent(int percent) => Limit / 100 * percent;

    private void Check(bool isAwaited)
    {
        Volatile.Write(ref _uncheckedBytes, 0);
        if (CollectIfDue(isAwaited) is { } pause)
        {
            OnCollected?.Invoke(pause);
        }
    }

    private TimeSpan? CollectIfDue(bool isAwaited)
    {
        lock (_lock)
        {
            long used = heap.UsedBytes;
            long known = Math.Max(_liveBytes, BytesAt(Pressure.Short));
            long mostCommitted = Math.Max(Percent(MostCommittedPercent), (_collection?.CommittedBytes ?? 0) + Percent(StepPercent));
            bool hasGrown = used > known + Percent(StepPercent) || heap.CommittedBytes > mostCommitted;
            if (!hasGrown && !(isAwaited && HasRested()))
            {
                Volatile.Write(ref _liveBytes, Math.Min(used, known));
                return null;
            }

            long started = time.GetTimestamp();
            heap.Collect();
            Volatile.Write(ref _liveBytes, heap.UsedBytes);
            var pause = time.GetElapsedTime(started);
            _collection = (time.GetTimestamp(), pause, heap.CommittedBytes);
            return pause;
        }
    }

    private bool HasRested() =>
        _collection is not { } last || time.GetElapsedTime(last.Timestamp) >= _shortestRest + (RestFactor * last.Pause);
}
