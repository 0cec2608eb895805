using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;
using static Coreutil.Etcd.Rpc.WatchCreateRequest.Types;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>Turns changes into the messages of a watch.</summary>
internal static class WatchEvents
{
    /// <summary>Returns no message if the filters leave no event, and several only if the client has allowed fragments.</summary>
    public static IEnumerable<WatchResponse> Of(List<KeyChange> changes, WatchCreateRequest request, int fragmentBytes)
    {
        var response = new WatchResponse();
        long bytes = 0;
        foreach (var change in changes)
        {
            if (request.Filters.Contains(change.After is null ? FilterType.Nodelete : FilterType.Noput))
            {
                continue;
            }

            var occurred = EventOf(change, request.PrevKv ? PreviousOf(change, changes) : null);
            int size = request.Fragment ? occurred.CalculateSize() : 0;
            if (bytes > 0 && bytes + size > fragmentBytes)
            {
                response.Fragment = true;
                yield return response;
                (response, bytes) = (new(), 0);
            }

            response.Events.Add(occurred);
            bytes += size;
        }

        if (response.Events.Count > 0)
        {
            yield return response;
        }
    }

    /// <summary>Returns the key as it was in the previous revision. A transaction may put a key, and then delete it with a range.</summary>
    private static KeyEntry? PreviousOf(KeyChange change, List<KeyChange> changes) =>
        change.Before?.ModRevision == change.Revision ? FirstOfItsRevision(change, changes).Before : change.Before;

    private static KeyChange FirstOfItsRevision(KeyChange change, List<KeyChange> changes) =>
        changes.Find(other => other.Revision == change.Revision && ByteKeys.Comparer.Equals(other.Key, change.Key));

    private static Event EventOf(KeyChange change, KeyEntry? previous) => new()
    {
        Type = change.After is null ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
        Kv = change.After?.ToMessage() ?? new() { Key = change.Key.ToByteString(), ModRevision = change.Revision },
        PrevKv = previous?.ToMessage(),
    };
}
