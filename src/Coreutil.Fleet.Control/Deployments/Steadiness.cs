namespace Coreutil.Fleet.Deployments;

/// <summary>How long a move or a restart has been in its present stage, and how long its units have been healthy in it.</summary>
public readonly record struct StageTimes(TimeSpan InStage, TimeSpan Healthy);

/// <summary>
/// Measures how long named values have stayed the same from pass to pass. A value that a pass does not measure is forgotten.
/// </summary>
internal sealed class Steadiness(TimeProvider time)
{
    private Dictionary<string, (object Value, long Since)> _previous = [];
    private Dictionary<string, (object Value, long Since)> _present = [];
    private object? _sight;

    /// <param name="sight">All times begin again when this changes.</param>
    public void BeginPass(object sight)
    {
        _previous = sight.Equals(_sight) ? _present : [];
        _present = [];
        _sight = sight;
    }

    public TimeSpan Measure(string name, object value)
    {
        long since = _previous.TryGetValue(name, out var known) && value.Equals(known.Value) ? known.Since : time.GetTimestamp();
        _present[name] = (value, since);
        return time.GetElapsedTime(since);
    }
}
