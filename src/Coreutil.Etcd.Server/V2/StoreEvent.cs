using System.Collections.Immutable;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.V2;

/// <summary>A change of the store, with the data that watchers need.</summary>
/// <param name="Removed">The removed directory. Watchers of the keys below it also receive the event.</param>
internal sealed record StoreEvent(StoreSpace Space, KeyEvent Event, bool IsRefresh = false, StoreNode? Removed = null)
{
    public ulong Index => Event.Node.ModifiedIndex;
}

/// <summary>The outcome of a command: one event, or a refusal. An expiry can have any number of events.</summary>
internal sealed record StoreOutcome(ImmutableArray<StoreEvent> Events, EtcdError? Refusal, ulong Index)
{
    public KeyEvent? Event => Events.Length > 0 ? Events[0].Event : null;
}
