namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>Shows other threads that a long command makes progress. Only the thread that applies the commands counts.</summary>
internal sealed class StepCounter
{
    private long _count;

    public long Count => Volatile.Read(ref _count);

    public void Step() => Volatile.Write(ref _count, _count + 1);
}
