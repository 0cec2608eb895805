using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;
using static Coreutil.Etcd.Rpc.WatchCreateRequest.Types;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>Turns changes into the messages of a watch.</summary>
internal sealed class WatchEvents(WatchBatch batch, WatchCreateRequest request)
{
    /// <summary>The most events that are made before their message is sent.</summary>
    private const int MostBuilt = 64;

    /// <summary>Returns no message if the filters leave no event, and several only if the client has allowed fragments.</summary>
    public IEnumerable<(WatchResponse Response, LazyLists Lists)> ToMessages(int fragmentBytes)
    {
        var (start, bytes) = (batch.Start, 0L);
        foreach (int place in request.Fragment ? batch.Places.Where(IsWanted) : [])
        {
            int size = EventAt(place).CalculateSize();
            if (bytes > 0 && bytes + size > fragmentBytes)
            {
                yield return MessageOf(start, place);
                (start, bytes) = (place, 0);
            }

            bytes += size;
        }

        if (request.Filters.Count == 0 ? batch.Count > 0 : batch.Places.Any(IsWanted))
        {
            yield return MessageOf(start, batch.End);
        }
    }

    private (WatchResponse Response, LazyLists Lists) MessageOf(int start, int end)
    {
        var response = new WatchResponse { Fragment = end < batch.End };
        var lists = new LazyLists();
        lists.Fill(response.Events, EventsBetween(start, end), isLong: batch.Count > MostBuilt);
        return (response, lists);
    }

    private IEnumerable<Event> EventsBetween(int start, int end)
    {
        foreach (int place in batch.History.PlacesIn(batch.Range, start, end))
        {
            if (IsWanted(place))
            {
                yield return EventAt(place);
            }
        }
    }

    private bool IsWanted(int place) =>
        !request.Filters.Contains(batch.History[place].After is null ? FilterType.Nodelete : FilterType.Noput);

    private Event EventAt(int place)
    {
        var change = batch.History[place];
        return new()
        {
            Type = change.After is null ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
            Kv = change.After?.ToMessage() ?? new() { Key = change.Key.ToByteString(), ModRevision = change.Revision },
            PrevKv = request.PrevKv ? PreviousOf(change)?.ToMessage() : null,
        };
    }

    /// <summary>Returns the key as it was in the previous revision. A transaction may put a key, and then delete it with a range.</summary>
    private KeyEntry? PreviousOf(KeyChange change)
    {
        if (change.Before?.ModRevision != change.Revision)
        {
            return change.Before;
        }

        var history = batch.History;
        int first = history.PlacesIn(KeyRange.Only(change.Key), history.PlaceOf(change.Revision), batch.End).First();
        return history[first].Before;
    }
}
