namespace Coreutil.Core.CommandLine;

/// <summary>
/// Gives the garbage of a quiet process back to the system. The runtime collects only when the program allocates, and then keeps the pages.
/// </summary>
public sealed class IdleCollector
{
    private const long MostBytesWhileIdle = 1 << 20;
    private const long LeastGarbage = 1 << 20;

    /// <summary>A collection stops all threads, and that of a large store would delay etcd's heartbeats.</summary>
    private const long LargestHeap = 16 << 20;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);

    private long _allocatedAtCheck;
    private long _allocatedAtCollection;

    public static ITimer Start(TimeProvider time)
    {
        var collector = new IdleCollector();
        return time.CreateTimer(_ => collector.CollectIfDue(), state: null, _interval, _interval);
    }

    /// <param name="allocated">All bytes since the start of the process.</param>
    internal bool IsDue(long allocated, long heapBytes)
    {
        bool isIdle = allocated - _allocatedAtCheck <= MostBytesWhileIdle;
        _allocatedAtCheck = allocated;
        if (!isIdle || heapBytes > LargestHeap || allocated - _allocatedAtCollection < LeastGarbage)
        {
            return false;
        }

        _allocatedAtCollection = allocated;
        return true;
    }

    private void CollectIfDue()
    {
        if (IsDue(GC.GetTotalAllocatedBytes(), GC.GetTotalMemory(forceFullCollection: false)))
        {
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        }
    }
}
