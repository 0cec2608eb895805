using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Heap;

/// <summary>The gauge of a member's heap, and the two limits that follow it.</summary>
internal sealed class MemberMemory
{
    public const string NoRoomForWatch = "this member has no memory left for a watch: try again, or give it more memory";

    private const int WatchOverhead = 4 << 10;

    public MemberMemory(IHeap heap, TimeProvider time, ILogger log)
    {
        Gauge = new(heap, time);
        Writes = new(Gauge, time, log);
        Answers = new(Gauge, time, log);
        Gauge.OnCollected = Answers.MakeRoom;
    }

    public HeapGauge Gauge { get; }

    public WriteBudget Writes { get; }

    public OpenAnswers Answers { get; }

    public bool TryAddWatch(int keyBytes)
    {
        Gauge.CountAllocation(WatchOverhead + keyBytes);
        return !Gauge.IsStill(Pressure.Critical);
    }
}
