using System.Text.Json;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Overview;

/// <summary>The keys that <c>fleetctl history --changes</c> shows. Each batch takes the next number, and replaces the oldest one.</summary>
public sealed class ChangeRing(IKeysApi keys, RegistryKeys paths)
{
    internal const int Slots = 100;

    /// <summary>With the oldest mirror, the search for a free number goes around the ring once.</summary>
    internal const int MostAttempts = 2 * Slots;

    /// <summary>Records one change for a process that has no mirror of the registry.</summary>
    public async Task AddAsync(ClusterEvent change, CancellationToken cancel)
    {
        var slots = await keys.ListFilesAsync(paths.AllChanges, cancel);
        ulong number = ClusterEvents.NextNumber(slots.ToDictionary(slot => slot.Key, slot => slot.Value ?? ""));
        EventBatch? unwritten = new(number, [change]);
        for (int attempt = 0; attempt < MostAttempts && unwritten is not null; attempt++)
        {
            unwritten = await TryWriteAsync(unwritten, cancel);
        }
    }

    /// <summary>Returns null if the ring has the batch, and else the batch for the next attempt.</summary>
    internal async Task<EventBatch?> TryWriteAsync(EventBatch batch, CancellationToken cancel)
    {
        string key = paths.Changes(batch.Number % Slots);
        string value = JsonSerializer.Serialize(batch, OverviewJson.Default.EventBatch);
        var found = await keys.FindAsync(key, cancel);
        if (found?.Value == value)
        {
            // Only the answer to the last write was lost.
            return null;
        }

        // Another machine has taken the number, and the mirror does not show that yet.
        if (ClusterEvents.Read(found?.Value) is { } other && other.Number >= batch.Number)
        {
            return batch with { Number = other.Number + 1 };
        }

        return await keys.SwapAsync(key, found, value, cancel) > 0 ? null : batch;
    }
}
