namespace Coreutil.Etcd.Server.Heap;

/// <summary>The memory that the garbage collector manages. Tests replace it.</summary>
internal interface IHeap
{
    long Limit { get; }

    /// <summary>The bytes of all objects, with the garbage.</summary>
    long UsedBytes { get; }

    /// <summary>The bytes that the heap had taken from the system at the last collection, with the gaps between its objects.</summary>
    long CommittedBytes { get; }

    /// <summary>Frees all garbage, and returns its memory to the system. All threads wait meanwhile.</summary>
    void Collect();
}

internal sealed class ProcessHeap : IHeap
{
    public static ProcessHeap Instance { get; } = new();

    /// <summary>In a cgroup the first number is three quarters of its limit. The second one is nine tenths of the machine.</summary>
    public long Limit => Math.Min(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes);

    public long UsedBytes => GC.GetTotalMemory(forceFullCollection: false);

    public long CommittedBytes => GC.GetGCMemoryInfo().TotalCommittedBytes;

    public void Collect() => GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
}
