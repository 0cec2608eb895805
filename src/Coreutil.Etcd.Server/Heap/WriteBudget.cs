using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Heap;

/// <summary>Keeps a write out of the log while the heap has no room for it, because an entry of the log cannot be refused.</summary>
internal sealed partial class WriteBudget(HeapGauge heap, TimeProvider time, ILogger log)
{
    public const string NoRoom = "this member has no memory left for the write: try again, delete keys, or give it more memory";

    /// <summary>Such writes include heartbeats and locks, so they are the last to wait.</summary>
    private const int SmallCost = 16 << 10;

    private static readonly TimeSpan _longestWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _checkInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _logInterval = TimeSpan.FromMinutes(1);

    private long _taken;
    private long? _loggedAt;

    /// <summary>The bytes of a write are in the log and in the store, and each component of its keys can become a directory.</summary>
    public static long CostOf(long bytes, long components) => (2 * bytes) + (300 * components);

    /// <summary>Returns null if no room became free in time.</summary>
    /// <param name="spareBytes">The memory that the delete of all keys would need.</param>
    public async ValueTask<Share?> TakeAsync(long cost, long spareBytes, CancellationToken cancel)
    {
        // The first twelfth of the spare memory lies above all levels.
        long limit = heap.BytesAt(cost <= SmallCost ? Pressure.Critical : Pressure.Full) - Math.Max(0, spareBytes - (heap.Limit / 12));
        long? started = null;
        while (heap.LiveBytes + Interlocked.Add(ref _taken, cost) > limit)
        {
            Free(cost);
            started ??= time.GetTimestamp();
            heap.Refresh();

            // A waiting write holds memory too.
            bool mayWait = cost <= SmallCost || (cost <= limit && !heap.Is(Pressure.Critical));
            if (!mayWait || time.GetElapsedTime(started.Value) >= _longestWait)
            {
                TellRefusal(cost);
                return null;
            }

            await Task.Delay(_checkInterval, time, cancel);
        }

        heap.CountAllocation(cost);
        return new Share(this, cost);
    }

    private void Free(long cost) => Interlocked.Add(ref _taken, -cost);

    private void TellRefusal(long cost)
    {
        if (_loggedAt is not { } last || time.GetElapsedTime(last) >= _logInterval)
        {
            _loggedAt = time.GetTimestamp();
            LogRefused(log, cost, heap.LiveBytes, heap.Limit);
        }
    }

    [LoggerMessage(
        EventId = 110, Level = LogLevel.Warning,
        Message = "etcdserver: refused a write that needs {Cost} bytes of memory, because {Used} of {Limit} are in use: "
            + "delete keys, or give this member more memory")]
    private static partial void LogRefused(ILogger logger, long cost, long used, long limit);

    /// <summary>The room of one write, until it is applied. The default is no room.</summary>
    internal readonly struct Share(WriteBudget? budget, long cost) : IDisposable
    {
        public void Dispose() => budget?.Free(cost);
    }
}
