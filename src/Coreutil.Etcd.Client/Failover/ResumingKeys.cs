using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Etcd.Client.Failover;

/// <summary>
/// Keys whose watches continue at another member with the next event, for readers that need each event. A reader that needs only the
/// present keys uses <see cref="KeyWatcher"/>.
/// </summary>
public sealed class ResumingKeys(GuardedKeys inner) : ForwardingKeys(inner)
{
    /// <summary>A watch that breaks so often without getting further would break at every member.</summary>
    private const int MostBreaks = 3;

    /// <summary>Long enough for an election.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(4);

    public override async IAsyncEnumerable<KeyEvents> WatchAsync(
        string key, bool isRecursive, ulong firstIndex, [EnumeratorCancellation] CancellationToken cancel)
    {
        var watched = new WatchedKey(key, isRecursive);

        // This read also fails a watch that reaches no server at its start. Later the watch waits for a server that is silent.
        ulong now = await FindStartAsync(watched, cancel);
        var position = new Position { Next = firstIndex == 0 ? now : firstIndex };

        // The history of the v2 API contains the events of hidden keys, which a watch does not get otherwise (etcd.md §1.7).
        for (bool showsHidden = firstIndex > 0; ; showsHidden = false)
        {
            await using var events = Inner.WatchAsync(key, isRecursive, position.Next, cancel).GetAsyncEnumerator(cancel);
            while (await TryMoveAsync(events, watched, position, cancel))
            {
                (position.Next, position.Breaks) = (events.Current.Index + 1, 0);
                var shown = showsHidden ? events.Current.Events : WithoutHidden(events.Current.Events, key);
                if (!shown.IsEmpty)
                {
                    yield return events.Current with { Events = shown };
                }
            }
        }
    }

    private static ImmutableArray<KeyEvent> WithoutHidden(ImmutableArray<KeyEvent> events, string key)
    {
        string directory = GoPath.CleanRequest(key).TrimEnd('/');
        return events.RemoveAll(happened => KeyTree.IsHidden(happened.Node.Key, directory));
    }

    /// <summary>Gives "from now on" an index, because it would mean a later time at the next member. 0 if etcd tells none.</summary>
    private async Task<ulong> FindStartAsync(WatchedKey key, CancellationToken cancel)
    {
        ulong index;
        try
        {
            index = await key.ReadIndexAsync(Inner, new(IsQuorum: true), cancel);
        }
        catch (EtcdUnavailableException)
        {
            // A cluster without a quorum accepts watches too.
            index = await key.ReadIndexAsync(Inner, new(Patience: _patience), cancel);
        }

        return index == 0 ? 0 : index + 1;
    }

    /// <summary>Returns false if the watch must be opened again at the position. Throws if it cannot continue without a gap.</summary>
    private async Task<bool> TryMoveAsync(IAsyncEnumerator<KeyEvents> events, WatchedKey key, Position position, CancellationToken cancel)
    {
        try
        {
            return await events.MoveNextAsync();
        }
        catch (WatchMovedException moved)
        {
            position.OnQuietThrough(moved.QuietThrough);
            if (!position.IsReachedBy(moved.StoreIndex))
            {
                string cause = $"the watch lost its member, and cannot continue at index {position.Next} at the next one";
                throw new EtcdUnavailableException([cause], moved) { BegunIndex = position.Seen };
            }

            return false;
        }
        catch (EtcdUnavailableException broken) when (position.Next > 0)
        {
            position.OnQuietThrough(broken.QuietThrough);
            if (++position.Breaks > MostBreaks || !await CanContinueAsync(key, position, cancel))
            {
                throw new EtcdUnavailableException(broken.Errors, broken) { BegunIndex = position.Seen };
            }

            return false;
        }
        catch (EtcdException cleared) when (cleared.Error.Code == EtcdErrorCode.EventIndexCleared && position.CanSkip)
        {
            position.Next = position.QuietThrough + 1;
            return false;
        }
    }

    private async Task<bool> CanContinueAsync(WatchedKey key, Position position, CancellationToken cancel)
    {
        try
        {
            return position.IsReachedBy(await key.ReadIndexAsync(Inner, new(IsQuorum: true, Patience: _patience), cancel));
        }
        catch (EtcdUnavailableException)
        {
            return false;
        }
    }

    private sealed class Position
    {
        /// <summary>The index of the first event that the reader has not got. 0 if it is unknown.</summary>
        public ulong Next { get; set; }

        /// <summary>The breaks since the watch last got further.</summary>
        public int Breaks { get; set; }

        /// <summary>The key had no further event up to this index. Other keys may push <see cref="Next"/> out of the history.</summary>
        public ulong QuietThrough { get; private set; }

        public ulong Seen => Next == 0 ? 0 : Next - 1;

        public bool CanSkip => Next > 0 && QuietThrough >= Next;

        /// <summary>False for a store that has lost its latest changes.</summary>
        public bool IsReachedBy(ulong storeIndex) => Next > 0 && storeIndex >= Seen;

        public void OnQuietThrough(ulong index)
        {
            if (index > 0)
            {
                (QuietThrough, Breaks) = (index, 0);
            }
        }
    }
}
