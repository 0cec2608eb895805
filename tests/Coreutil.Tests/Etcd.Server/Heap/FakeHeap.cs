using Coreutil.Etcd.Server.Heap;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Heap;

/// <summary>A heap of 100 MB, so that a megabyte is one percent.</summary>
internal sealed class FakeHeap : IHeap
{
    public const int Megabyte = 1_000_000;

    public int Live { get; set; }

    public int Garbage { get; set; }

    public int Gaps { get; set; }

    public int Collections { get; private set; }

    public long Limit => 100 * Megabyte;

    public long UsedBytes => (Live + Garbage) * Megabyte;

    public long CommittedBytes => UsedBytes + (Gaps * Megabyte);

    public void Collect() => (Garbage, Gaps, Collections) = (0, 0, Collections + 1);

    public MemberMemory ToMemory(TimeProvider time) => new(this, time, NullLogger.Instance);
}
