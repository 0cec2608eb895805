namespace Coreutil.Etcd.Client.Failover;

/// <summary>Keys that add something to some requests of other keys, and pass the rest on.</summary>
public abstract class ForwardingKeys(IKeysApi inner) : IKeysApi
{
    public bool ReportsExpiry => inner.ReportsExpiry;

    public CancellationToken Replaced => inner.Replaced;

    protected IKeysApi Inner => inner;

    public Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel) => inner.GetAsync(key, options, cancel);

    public virtual Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel) =>
        inner.SetAsync(key, value, options, cancel);

    public virtual Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel) =>
        inner.CreateInOrderAsync(directory, value, ttl, cancel);

    public virtual Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel) =>
        inner.DeleteAsync(key, options, cancel);

    public Task<string[]> RenewAsync(KeyValuePair<string, string>[] values, TimeSpan ttl, CancellationToken cancel) =>
        inner.RenewAsync(values, ttl, cancel);

    public virtual IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, CancellationToken cancel) =>
        inner.WatchAsync(key, isRecursive, firstIndex, cancel);
}
