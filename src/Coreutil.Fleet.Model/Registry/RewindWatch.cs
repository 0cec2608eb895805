namespace Coreutil.Fleet.Registry;

/// <summary>Notices that the store has gone back, whichever tool has restored it. Not thread-safe.</summary>
public sealed class RewindWatch(IRegistry registry)
{
    private CancellationToken _known = registry.Replaced;

    /// <summary>True if the store has gone back since the last call.</summary>
    public bool TakeNews()
    {
        // A client that has not found the API of its store yet has no token.
        var present = registry.Replaced;
        bool isRewound = present != _known && _known.CanBeCanceled;
        _known = present;
        return isRewound;
    }
}
