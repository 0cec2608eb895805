using Coreutil.Core.Tasks;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Tells the engine how long this machine needs at most to stop its units after it is cut off. The engine starts the units elsewhere only after this time. Used
/// only if a fence is configured.
/// </summary>
/// <param name="margin">The setting fence_margin: the time between the expiry of the machine's object and the fence.</param>
public sealed class FencePromise(IRegistry registry, LocalUnits units, string machineId, TimeSpan margin)
{
    // Covers the one-second interval of the fence check, inexact clocks and the work of the unit manager.
    private static readonly TimeSpan _slack = TimeSpan.FromSeconds(15);

    // Enough for most units. Most starts then need no additional write.
    private static readonly TimeSpan _usualStop = TimeSpan.FromSeconds(90);
    private readonly Turns _turns = new();
    private TimeSpan _written;

    /// <summary>The time that was published last.</summary>
    public TimeSpan Hold => _written;

    /// <summary>Writes the time again after the machine was registered again.</summary>
    public Task RenewAsync(CancellationToken cancel)
    {
        _written = TimeSpan.Zero;
        return CoverAsync(units.Current.Values.Select(unit => unit.LongestStop).Append(_usualStop).Max(), cancel);
    }

    /// <summary>Returns when the published time is long enough for a unit with this stop time.</summary>
    public async Task CoverAsync(TimeSpan longestStop, CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        var needed = longestStop < Holds.Forever ? margin + longestStop + _slack : Holds.Forever;
        if (needed > _written)
        {
            await registry.HoldMachineAsync(machineId, needed, cancel);
            _written = needed;
        }
    }
}
