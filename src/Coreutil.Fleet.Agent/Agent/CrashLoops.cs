namespace Coreutil.Fleet.Agent;

/// <summary>
/// Recognises the units that keep crashing. Their state hardly shows it, because by default a restart follows after a tenth of a second.
/// </summary>
internal sealed class CrashLoops(TimeProvider time)
{
    /// <summary>A loop begins with two restarts within this time, and ends after this time without one.</summary>
    public static readonly TimeSpan Calm = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, (int Restarts, int InSeries, long LastRestart)> _units = new(StringComparer.Ordinal);

    /// <summary>Returns true while the unit is in a loop.</summary>
    public bool Observe(string name, int restarts)
    {
        // Restarts from before this fleetd may lie years back, and a requested start begins a new count.
        if (!_units.TryGetValue(name, out var known) || restarts < known.Restarts)
        {
            known = (restarts, 0, time.GetTimestamp());
        }

        int added = restarts - known.Restarts;
        int inSeries = added + (time.GetElapsedTime(known.LastRestart) < Calm ? known.InSeries : 0);
        _units[name] = (restarts, inSeries, added > 0 ? time.GetTimestamp() : known.LastRestart);
        return inSeries >= 2;
    }

    public void Forget(string name) => _units.Remove(name);
}
