namespace Coreutil.Fleet.Registry.Watching;

/// <summary>
/// Judges the watch of a mirror by this machine's own writes, which must come back as events. That finds a silent watch even if its
/// endpoint answers all other requests, as a proxy can. A watch that is only slow is trusted, because it still delivers events.
/// </summary>
internal sealed class WatchProgress(TimeProvider time)
{
    /// <summary>The leader renews its lease twice in this time, unless its interval was raised.</summary>
    private static readonly TimeSpan _longestSilence = TimeSpan.FromSeconds(5);

    private bool _isOpen;
    private long _heardAt;
    private long? _behindSince;

    /// <summary>False from a stall until the next event. A listing does not count, because the next watch may be silent too.</summary>
    public bool IsTrusted { get; private set; } = true;

    public bool IsQuiet => _isOpen && time.GetElapsedTime(_heardAt) > _longestSilence;

    /// <summary>True if the mirror lacks a write, and has had no event since that was noticed.</summary>
    public bool IsBehind => _behindSince is not null;

    public void OnListed() => (_isOpen, _heardAt, _behindSince) = (true, time.GetTimestamp(), null);

    public void OnEvent() => (IsTrusted, _heardAt, _behindSince) = (true, time.GetTimestamp(), null);

    public void OnClosed() => _isOpen = false;

    /// <summary>Notes that the mirror lacks a write. Returns true if the watch has stalled, so that it must be opened again.</summary>
    public bool OnBehind()
    {
        _behindSince ??= time.GetTimestamp();
        if (!_isOpen || time.GetElapsedTime(_behindSince.Value) < _longestSilence)
        {
            return false;
        }

        (_isOpen, IsTrusted) = (false, false);
        return true;
    }
}
