using System.Runtime.CompilerServices;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Confd.Backends;

/// <summary>Reads etcd's v2 keys. As in upstream confd, a missing key makes the whole resource fail (confd.md §8).</summary>
internal sealed class EtcdBackend(IKeysApi keys, TimeProvider time, IDisposable? connection = null) : IBackend
{
    private readonly Throttling _throttling = new(time);

    public async Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel)
    {
        var pairs = new List<KeyValuePair<string, string>>();
        foreach (string key in request.Keys)
        {
            if (await _throttling.RepeatAsync(() => FindAsync(key, request.MayBeMissing, cancel), cancel) is { } node)
            {
                Collect(node, pairs);
            }
        }

        return pairs;
    }

    public IAsyncEnumerable<BackendChange> WatchAsync(string prefix, CancellationToken cancel) => WatchAsync(keys, time, prefix, cancel);

    internal static async IAsyncEnumerable<BackendChange> WatchAsync(IKeysApi keys, TimeProvider time, string prefix, [EnumeratorCancellation] CancellationToken cancel)
    {
        await foreach (var change in new KeyWatcher(keys, time) { IsListingShort = true }.WatchAsync(prefix, cancel))
        {
            BackendChange[] changes = change switch
            {
                KeyChange.Happened happened => [.. happened.Events.Select(each => new BackendChange(each.Node.Key))],

                // A role may read the keys of a resource, but not their common directory.
                KeyChange.Interrupted { Cause: EtcdException { Error.Code: EtcdErrorCode.Unauthorized } refusal } =>
                    [BackendChange.Polled(refusal.Message) with { RefusesCredentials = EtcdFailure.RefusesLogin(refusal) }],
                KeyChange.Interrupted interrupted => [new BackendChange(null, interrupted.Cause.Message)],
                _ => [new BackendChange(Key: null)],
            };
            foreach (var each in changes)
            {
                yield return each;
            }
        }
    }

    public void Dispose() => connection?.Dispose();

    private async Task<KeyNode?> FindAsync(string key, bool mayBeMissing, CancellationToken cancel)
    {
        try
        {
            return await ListAsync(key, cancel);
        }
        catch (EtcdException missing) when (mayBeMissing && missing.Error.Code == EtcdErrorCode.KeyNotFound)
        {
            // The key is optional. The template gets no data for it and uses its defaults.
            return null;
        }
        catch (Exception refused) when (refused is EtcdException or EtcdUnavailableException or EtcdProtocolException)
        {
            throw EtcdFailure.Of(refused.Message, refused);
        }
    }

    /// <summary>A role of etcd 3 for /app/* does not cover the key /app. With a last slash, only the keys below it are read.</summary>
    private async Task<KeyNode> ListAsync(string key, CancellationToken cancel)
    {
        var options = new GetOptions(IsRecursive: true, IsSorted: true, IsQuorum: true);
        try
        {
            return (await keys.GetAsync(key, options, cancel)).Node;
        }
        catch (EtcdException refused) when (EtcdV3Backend.LacksRight(refused) && !key.EndsWith('/'))
        {
            return (await keys.GetAsync(key + "/", options, cancel)).Node;
        }
    }

    /// <summary>Collects the values below a node. Directories themselves are left out, so templates cannot see empty ones.</summary>
    private static void Collect(KeyNode node, List<KeyValuePair<string, string>> pairs)
    {
        var open = new Stack<KeyNode>([node]);
        while (open.TryPop(out var next))
        {
            if (!next.IsDirectory)
            {
                pairs.Add(new(GoText.FromUtf16(next.Key), GoText.FromUtf16(next.Value ?? "")));
            }

            foreach (var child in next.Nodes.IsDefault ? [] : next.Nodes)
            {
                open.Push(child);
            }
        }
    }
}
