using Coreutil.Core.Go;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client.Copying;

/// <summary>Describes what has happened in the source since the revision of a copy.</summary>
internal static class LaterChanges
{
    private const int MostEvents = 10;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(10);

    /// <param name="hasExpired">True for a key whose time is up in the copy too. Its deletion is no difference.</param>
    public static async Task<List<string>> FindAsync(Store source, Func<KeyValue, bool> hasExpired, CancellationToken cancel)
    {
        var changes = new List<string>();
        var accounts = await Accounts.ReadAsync(source.Client, cancel);
        if ((accounts.FindMissingIn(source.Accounts) ?? source.Accounts.FindMissingIn(accounts)) is { } changed)
        {
            changes.Add($"a change of {changed}");
        }

        long newest = await Store.ReadRevisionAsync(source.Client, cancel);
        if (newest > source.Revision && await ReadFirstWritesAsync(source, newest, hasExpired, cancel) is { } writes)
        {
            changes.Add($"the revisions {source.Revision + 1} to {newest}");
            changes.AddRange(writes.Take(MostEvents).Select(Describe));
        }

        return changes;
    }

    private static string Describe(Event change) =>
        $"{change.Type.ToString().ToUpperInvariant()} {GoQuote.Quote(change.Kv.Key.ToStringUtf8())} at revision {change.Kv.ModRevision}";

    /// <summary>Returns null if the history shows that keys have only expired.</summary>
    private static async Task<List<Event>?> ReadFirstWritesAsync(
        Store source, long newest, Func<KeyValue, bool> hasExpired, CancellationToken cancel)
    {
        var writes = new List<Event>();
        bool hasReadAll = false;
        var request = ByteRange.All.ToWatch(source.Revision + 1);
        request.PrevKv = true;
        using var deadline = new Deadline(_patience, source.Client.Time, cancel);

        // The revisions are reported even if their history cannot be read.
        await RpcWatch.RunAsync(source.Client, request, TakeAsync, deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return hasReadAll && writes.Count == 0 ? null : writes;

        Task<bool> TakeAsync(WatchResponse message)
        {
            writes.AddRange(message.Events.Where(change => !IsExpiry(change)));
            hasReadAll = message.Events.Any(change => change.Kv.ModRevision >= newest);
            return Task.FromResult(!hasReadAll && writes.Count < MostEvents);
        }

        bool IsExpiry(Event change) => change is { Type: Event.Types.EventType.Delete, PrevKv: { } key } && hasExpired(key);
    }
}
