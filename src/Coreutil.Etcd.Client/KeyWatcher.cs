using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client;

/// <summary>The result of a watch: the whole subtree, changes of it, or an interruption.</summary>
public abstract record KeyChange
{
    private KeyChange()
    {
    }

    /// <summary>The subtree at an index. Null if the key did not exist. It comes first, and again if events may have been missed.</summary>
    public sealed record Listed(KeyNode? Root, ulong Index) : KeyChange
    {
        /// <summary>The earlier changes were those of another store. Only <see cref="EventStream"/> tells that.</summary>
        public bool FollowsRestore { get; init; }
    }

    /// <summary>Events that happened together. A reader that applies only some of them sees a state that never existed.</summary>
    public sealed record Happened(ImmutableArray<KeyEvent> Events) : KeyChange;

    /// <summary>The store does not answer at the moment. The watch continues when it answers again.</summary>
    public sealed record Interrupted(Exception Cause) : KeyChange;
}

/// <summary>
/// A recursive watch that misses no change. It lists the keys, and then follows the events after the listing. If the server's history no longer contains them
/// (401), or after an interruption or a restore, it lists the keys again. A change of the member is no interruption.
/// </summary>
public sealed class KeyWatcher(IKeysApi keys, TimeProvider time)
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(5);

    /// <summary>Makes every listing contain everything that was acknowledged before it, on any member. Without a leader no listing is possible then.</summary>
    public bool IsQuorum { get; init; }

    /// <summary>Lists only the first level of the key, because the reader does not use the content of the listing.</summary>
    public bool IsListingShort { get; init; }

    /// <summary>Returns the changes. The watch never ends by itself.</summary>
    public async IAsyncEnumerable<KeyChange> WatchAsync(string key, [EnumeratorCancellation] CancellationToken cancel)
    {
        for (var pause = _firstPause; ; pause = Longer(pause))
        {
            var change = await TryAsync(() => ListAsync(key, pause, cancel));
            if (change is KeyChange.Listed listed)
            {
                var replaced = keys.Replaced;
                yield return listed;
                long begun = time.GetTimestamp();
                await using var events = FollowAsync(key, listed, replaced, cancel).GetAsyncEnumerator(cancel);
                while ((change = await TryAsync(() => NextAsync(events))) is KeyChange.Happened)
                {
                    pause = _firstPause;
                    yield return change;
                }

                // A watch that has lasted was working, even if its key had no event.
                pause = time.GetElapsedTime(begun) > _longestPause ? _firstPause : pause;
            }

            if (change is not null)
            {
                yield return change;
            }

            // Wait also after a cleared history. A busy store may clear it faster than this client can list, and the client must not increase its load.
            await Task.Delay(pause, time, cancel);
        }
    }

    private static TimeSpan Longer(TimeSpan pause) => pause + pause < _longestPause ? pause + pause : _longestPause;

    /// <summary>Returns an interruption if the store does not answer, and null if only a listing can tell what has changed.</summary>
    private static async Task<KeyChange?> TryAsync(Func<Task<KeyChange>> ask)
    {
        try
        {
            return await ask();
        }
        catch (EtcdException cleared) when (cleared.Error.Code == EtcdErrorCode.EventIndexCleared)
        {
            return null;
        }
        catch (Exception ended) when (ended is WatchMovedException or StoreReplacedException)
        {
            return null;
        }
        catch (Exception unreachable) when (unreachable is EtcdUnavailableException or EtcdException or EtcdProtocolException)
        {
            return new KeyChange.Interrupted(unreachable);
        }
    }

    private static async Task<KeyChange> NextAsync(IAsyncEnumerator<KeyEvents> events) =>
        await events.MoveNextAsync() ? new KeyChange.Happened(events.Current.Events) : throw new InvalidOperationException("a watch ended by itself");

    /// <summary>Returns false if the watch of a directory has left its member, and the next member has the same history.</summary>
    private static async Task<bool> TryMoveAsync(IAsyncEnumerator<KeyEvents> events, bool isDirectory, ulong seen)
    {
        try
        {
            return await events.MoveNextAsync();
        }
        catch (WatchMovedException moved) when (isDirectory && !moved.FollowsOutage && moved.StoreIndex >= seen)
        {
            return false;
        }
    }

    /// <summary>
    /// Returns the events after a listing. The watch of a directory continues at another member, because its listing can be large. Any
    /// other key is read again there, because a recursive watch of upstream etcd 2.3 does not find past events of the key itself.
    /// </summary>
    private async IAsyncEnumerable<KeyEvents> FollowAsync(
        string key, KeyChange.Listed listed, CancellationToken replaced, [EnumeratorCancellation] CancellationToken cancel)
    {
        for (ulong seen = listed.Index; ;)
        {
            var watch = keys.WatchSameStoreAsync(key, isRecursive: true, seen + 1, replaced, cancel);
            await using var events = watch.GetAsyncEnumerator(cancel);
            while (await TryMoveAsync(events, listed.Root is { IsDirectory: true }, seen))
            {
                seen = events.Current.Index;
                yield return events.Current;
            }
        }
    }

    /// <summary>
    /// Lists the keys. A store with very many keys needs time to begin the answer, so each attempt waits longer. The pause gives the waiting time.
    /// </summary>
    private async Task<KeyChange> ListAsync(string key, TimeSpan patience, CancellationToken cancel)
    {
        var options = new GetOptions(IsRecursive: !IsListingShort, IsSorted: true, IsQuorum: IsQuorum, Patience: patience);
        var (root, index) = await keys.LookUpAsync(key, options, cancel);
        return new KeyChange.Listed(root, index);
    }
}
