using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client;

/// <summary>
/// Returns the events of a key one after the other, until the caller stops. A broken watch continues after the last event. If the server's history no longer
/// contains the next event (401), the stream compares the present keys with the keys that it has seen.
/// After a restore every present key counts as changed, because the indexes of the new store do not tell which ones went back.
/// </summary>
public sealed class EventStream(IKeysApi keys, TimeProvider time)
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Returns the events at or after <paramref name="firstIndex"/>. 0 means from now on. The stream never ends by itself. It reports an interruption once. It
    /// reports a gap with <see cref="KeyChange.Listed"/>, before the changes that replace the missing events.
    /// </summary>
    public async IAsyncEnumerable<KeyChange> FollowAsync(
        string key, bool isRecursive, ulong firstIndex, [EnumeratorCancellation] CancellationToken cancel)
    {
        ulong next = firstIndex;
        var replaced = keys.Replaced;
        var seen = new HashSet<string>(StringComparer.Ordinal);
        for (var pause = _firstPause; ; pause = pause + pause < _longestPause ? pause + pause : _longestPause)
        {
            await using var events = keys.WatchSameStoreAsync(key, isRecursive, next, replaced, cancel).GetAsyncEnumerator(cancel);
            Exception? failure;
            while ((failure = await TryMoveAsync(events)) is null)
            {
                pause = _firstPause;
                next = events.Current.Index + 1;
                var happened = new KeyChange.Happened(events.Current.Events);
                MissedEvents.Remember(seen, happened.Events);
                yield return happened;
            }

            var changes = ImmutableArray<KeyChange>.Empty;
            if (failure is StoreReplacedException or EtcdException { Error.Code: EtcdErrorCode.EventIndexCleared })
            {
                (changes, next) = await CatchUpAsync(key, isRecursive, next, seen, replaced, cancel);
                replaced = changes[0] is KeyChange.Listed { FollowsRestore: true } ? keys.Replaced : replaced;
            }
            else
            {
                next = next == 0 && failure is EtcdUnavailableException { BegunIndex: > 0 } broken ? broken.BegunIndex + 1 : next;
                changes = pause == _firstPause ? [new KeyChange.Interrupted(failure)] : [];
            }

            foreach (var change in changes)
            {
                yield return change;
            }

            // Wait also after a gap. A busy store may clear its history faster than this client can list, and the client must not increase its load.
            await Task.Delay(pause, time, cancel);
        }
    }

    /// <summary>Returns null if there are further events. It throws errors that will not pass, such as a missing permission.</summary>
    private static async Task<Exception?> TryMoveAsync(IAsyncEnumerator<KeyEvents> events)
    {
        try
        {
            return await events.MoveNextAsync() ? null : throw new InvalidOperationException("a watch ended by itself");
        }
        catch (Exception failure) when (IsOfServer(failure) || failure is EtcdUnavailableException or EtcdProtocolException
            or StoreReplacedException or EtcdException { Error.Code: EtcdErrorCode.EventIndexCleared })
        {
            return failure;
        }
    }

    /// <summary>Whether an error is temporary, such as an election or a replaced store.</summary>
    private static bool IsOfServer(Exception failure) => failure is EtcdException { Error.Code: EtcdErrorCode.RaftInternal or EtcdErrorCode.LeaderElect or EtcdErrorCode.WatcherCleared };

    /// <summary>Returns the changes that replace the missing events, and the index after them.</summary>
    private async Task<(ImmutableArray<KeyChange> Changes, ulong Next)> CatchUpAsync(
        string key, bool isRecursive, ulong next, HashSet<string> seen, CancellationToken replaced, CancellationToken cancel)
    {
        try
        {
            var (root, index) = await keys.LookUpAsync(key, new(isRecursive, IsSorted: true), cancel);
            var listed = new KeyChange.Listed(root, index) { FollowsRestore = replaced.IsCancellationRequested };
            var missed = MissedEvents.Since(listed.FollowsRestore ? 0 : next, listed.Root, seen);
            MissedEvents.Remember(seen, missed);
            return ([listed, .. missed.Select(happened => new KeyChange.Happened([happened]))], listed.Index + 1);
        }
        catch (Exception unreachable) when (unreachable is EtcdUnavailableException or EtcdException or EtcdProtocolException)
        {
            return ([new KeyChange.Interrupted(unreachable)], next);
        }
    }
}
