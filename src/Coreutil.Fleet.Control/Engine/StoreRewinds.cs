using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Engine;

/// <summary>
/// Ends the restores and moves that a store has brought back from one of its snapshots. Such a run may have ended since, and would put
/// an old snapshot in the place of the present data.
/// </summary>
internal sealed class StoreRewinds(IRegistry registry, TimeProvider time)
{
    private readonly RewindWatch _watch = new(registry);
    private DateTimeOffset? _noticed;

    /// <summary>Call it also while another machine leads, so that the runs which begin later do not count as old ones.</summary>
    public void Look()
    {
        if (_watch.TakeNews())
        {
            _noticed = time.GetUtcNow();
        }
    }

    /// <summary>Returns the index of the last write, or 0 without one.</summary>
    public async Task<ulong> EndRepeatedRunsAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        Look();
        ulong index = 0;
        foreach (var record in _noticed is null ? [] : snapshot.Backups.Values)
        {
            if (record.Run is { StopsUnits: true } run && run.Time < _noticed && !run.HasReached(DataAction.Switch))
            {
                index = Math.Max(index, await registry.ChangeBackupAsync(record.End("the store has gone back"), cancel));
            }
        }

        return index;
    }
}
