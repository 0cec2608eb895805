using Coreutil.Etcd.Client;

namespace Coreutil.Fleet.Api.Client;

/// <summary>Awaits a guard before each write, so that the guard can refuse it with an exception. Reads pass at once.</summary>
internal sealed class GuardedKeys(IKeysApi keys, Func<CancellationToken, Task> guard) : IKeysApi
{
    public bool ReportsExpiry => keys.ReportsExpiry;

    public CancellationToken Replaced => keys.Replaced;

    public Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel) => keys.GetAsync(key, options, cancel);

    public IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, CancellationToken cancel) =>
        keys.WatchAsync(key, isRecursive, firstIndex, cancel);

    public Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel) =>
        WriteAsync(() => keys.SetAsync(key, value, options, cancel), cancel);

    public Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel) =>
        WriteAsync(() => keys.CreateInOrderAsync(directory, value, ttl, cancel), cancel);

    public Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel) =>
        WriteAsync(() => keys.DeleteAsync(key, options, cancel), cancel);

    public Task<string[]> RenewAsync(KeyValuePair<string, string>[] values, TimeSpan ttl, CancellationToken cancel) =>
        WriteAsync(() => keys.RenewAsync(values, ttl, cancel), cancel);

    private async Task<T> WriteAsync<T>(Func<Task<T>> write, CancellationToken cancel)
    {
        await guard(cancel);
        return await write();
    }
}
