using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Engine;

/// <summary>
/// Ends the settling of a registry that has lost its data, when one leader has seen it for a whole period. A TTL cannot do that, because
/// it also runs out while no machine can publish its units. The settling also waits for each machine that has registered without reporting
/// its units, for as long as the engine would wait for those units.
/// </summary>
internal sealed class SettlingPeriod(IRegistry registry, TimeSpan period, TimeProvider time)
{
    private readonly HashSet<string> _reported = new(StringComparer.Ordinal);
    private (int Term, long Since)? _begun;

    /// <param name="snapshot">The present registry.</param>
    /// <param name="late">The absent machines whose units are held.</param>
    /// <param name="term">Changes with each new leadership, and with each outage of the store.</param>
    /// <param name="cancel">Cancels the requests.</param>
    public async Task FollowAsync(RegistrySnapshot snapshot, IEnumerable<string> late, int term, CancellationToken cancel)
    {
        if (!snapshot.IsSettling)
        {
            _begun = null;
            return;
        }

        if (_begun is not { } begun || begun.Term != term)
        {
            await registry.BeginSettlingAsync(period, cancel);
            _begun = (term, time.GetTimestamp());
            _reported.Clear();
            return;
        }

        _reported.UnionWith(snapshot.Machines.Values.Where(machine => !machine.HasUnreportedUnits).Select(machine => machine.Id));
        if (time.GetElapsedTime(begun.Since) >= period && _reported.IsSupersetOf(snapshot.Machines.Keys.Concat(late)))
        {
            await registry.EndSettlingAsync(cancel);
        }
    }
}
