namespace Coreutil.Etcd.Server.Metrics;

/// <summary>A sum to which any thread may add.</summary>
internal sealed class Counter
{
    private long _value;

    public long Value => Interlocked.Read(ref _value);

    public void Add(long amount) => Interlocked.Add(ref _value, amount);
}
