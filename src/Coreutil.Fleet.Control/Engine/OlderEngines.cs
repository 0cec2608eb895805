using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Engine;

/// <summary>
/// Keeps the engines of upstream fleet from leading once a unit has <see cref="ApplicationSettings"/>, because
/// they find no machine for such a unit. The bar expires, so they lead again if no fleetd of coreutil is left.
/// </summary>
internal sealed class OlderEngines(IApplicationRegistry registry, TimeProvider time)
{
    private static readonly TimeSpan _ttl = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan _period = TimeSpan.FromMinutes(1);

    private long? _barredAt;

    /// <param name="isNeeded">True if this engine leads a registry with such units, or if an engine of upstream fleet leads.</param>
    public async Task BarAsync(bool isNeeded, CancellationToken cancel)
    {
        bool isDue = _barredAt is not { } stamp || time.GetElapsedTime(stamp) >= _period;
        if (isNeeded && isDue && await registry.BarOlderEnginesAsync(_ttl, cancel))
        {
            _barredAt = time.GetTimestamp();
        }
    }
}
