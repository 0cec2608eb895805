namespace Coreutil.Fleet.Agent;

/// <summary>Delays the next try after the unit manager refused a start. The delay doubles each time, because each try writes to the store.</summary>
internal sealed class RefusedStarts(TimeSpan firstPause, TimeProvider time)
{
    private static readonly TimeSpan _longestPause = TimeSpan.FromMinutes(1);
    private readonly Lock _lock = new();
    private readonly Dictionary<string, (long Stamp, TimeSpan Pause)> _units = new(StringComparer.Ordinal);

    public bool IsResting(string unit)
    {
        lock (_lock)
        {
            return _units.TryGetValue(unit, out var last) && time.GetElapsedTime(last.Stamp) < last.Pause;
        }
    }

    public void OnStarted(string unit)
    {
        lock (_lock)
        {
            _units.Remove(unit);
        }
    }

    /// <summary>Counts a start as refused until <see cref="OnStarted"/> is called.</summary>
    public void OnTried(string unit)
    {
        lock (_lock)
        {
            var pause = _units.TryGetValue(unit, out var last) ? last.Pause * 2 : firstPause;
            _units[unit] = (time.GetTimestamp(), pause < _longestPause ? pause : _longestPause);
        }
    }

    /// <summary>Forgets all refusals, because their reason may have changed.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            _units.Clear();
        }
    }
}
