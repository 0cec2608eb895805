using System.Runtime.CompilerServices;

namespace Coreutil.Etcd.Client;

/// <summary>Binds a watch to the store from which its index comes.</summary>
public static class StoreWatches
{
    /// <summary>Watches like <see cref="IKeysApi.WatchAsync"/>, but delivers no event of another store.</summary>
    /// <param name="replaced">The value of <see cref="IKeysApi.Replaced"/> when the caller learned <paramref name="firstIndex"/>.</param>
    /// <exception cref="StoreReplacedException">The store was restored or replaced.</exception>
    public static async IAsyncEnumerable<KeyEvents> WatchSameStoreAsync(
        this IKeysApi keys, string key, bool isRecursive, ulong firstIndex, CancellationToken replaced,
        [EnumeratorCancellation] CancellationToken cancel)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(replaced, cancel);
        await using var events = keys.WatchAsync(key, isRecursive, firstIndex, either.Token).GetAsyncEnumerator(either.Token);
        while (await MoveNextAsync(events, replaced))
        {
            yield return events.Current;
        }
    }

    private static async Task<bool> MoveNextAsync(IAsyncEnumerator<KeyEvents> events, CancellationToken replaced)
    {
        try
        {
            bool hasEvents = await events.MoveNextAsync();
            replaced.ThrowIfCancellationRequested();
            return hasEvents;
        }
        catch (Exception ended) when (replaced.IsCancellationRequested)
        {
            throw new StoreReplacedException(ended);
        }
    }
}
