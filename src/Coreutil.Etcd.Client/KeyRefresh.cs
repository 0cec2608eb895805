using System.Collections.Concurrent;
using Coreutil.Core.Tasks;

namespace Coreutil.Etcd.Client;

/// <summary>Renews keys with one request for each. The requests overlap, so that the store syncs them together.</summary>
internal static class KeyRefresh
{
    private const int Writers = 16;

    /// <summary>Returns the keys that the store has refused.</summary>
    public static async Task<string[]> EachAsync(
        IKeysApi keys, IEnumerable<KeyValuePair<string, string>> values, TimeSpan ttl, CancellationToken cancel)
    {
        var lost = new ConcurrentQueue<string>();
        await Waiting.EachAsync(values, Writers, async pair =>
        {
            try
            {
                await keys.SetAsync(pair.Key, value: null, new(ttl, PrevValue: pair.Value, IsRefresh: true), cancel);
            }
            catch (Exception refused) when (refused is EtcdException or EtcdProtocolException)
            {
                lost.Enqueue(pair.Key);
            }
        });
        return [.. lost];
    }
}
