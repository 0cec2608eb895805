using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Engine;

/// <summary>
/// Ends the settling of a registry that has lost its data, when one leader has seen it for a whole period. A TTL cannot do that, because
/// it also runs out while no machine can publish its units.
/// </summary>
internal sealed class SettlingPeriod(IRegistry registry, TimeSpan period, TimeProvider time)
{
    private (int Term, long Since)? _begun;

    /// <param name="snapshot">The present registry.</param>
    /// <param name="term">Changes with each new leadership, and with each outage of the store.</param>
    /// <param name="cancel">Cancels the requests.</param>
    public async Task FollowAsync(RegistrySnapshot snapshot, int term, CancellationToken cancel)
    {
        if (!snapshot.IsSettling)
        {
            _begun = null;
        }
        else if (_begun is not { } begun || begun.Term != term)
        {
            await registry.BeginSettlingAsync(period, cancel);
            _begun = (term, time.GetTimestamp());
        }
        else if (time.GetElapsedTime(begun.Since) >= period)
        {
            await registry.EndSettlingAsync(cancel);
        }
    }
}
