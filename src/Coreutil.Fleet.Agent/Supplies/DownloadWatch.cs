using System.Collections.Immutable;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Supplies;

/// <summary>Keeps the <c>Fetch=</c> files of one unit whole. Only the agent's loop calls it.</summary>
/// <param name="onFailure">Gets the reason why damaged files stay. The unit runs all the same, because it may not need them.</param>
internal sealed class DownloadWatch(FetchCache cache, ImmutableArray<FetchItem> items, Action<string> onFailure, TimeProvider time)
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _patrol = TimeSpan.FromMinutes(10);

    private Task _checking = Task.CompletedTask;
    private long _checkedAt = time.GetTimestamp();
    private TimeSpan _pauseWhileFailing = _firstPause;
    private int _knownRepairs;

    /// <summary>Comes before a load or a start.</summary>
    public async Task CheckAsync(CancellationToken cancel)
    {
        await MendAsync(readsContent: false, cancel);
        _knownRepairs = cache.CountRepairs(items);
    }

    /// <summary>Begins a check if one is due. Returns true once if the unit fails, and its files were mended since its start.</summary>
    public bool Follow(bool isFailing, CancellationToken cancel)
    {
        if (isFailing && cache.CountRepairs(items) is var repairs && repairs > _knownRepairs)
        {
            _knownRepairs = repairs;
            return true;
        }

        _pauseWhileFailing = isFailing ? _pauseWhileFailing : _firstPause;
        if (_checking.IsCompleted && time.GetElapsedTime(_checkedAt) >= (isFailing ? _pauseWhileFailing : _patrol))
        {
            // Most failures have another cause, so each further check waits longer.
            _pauseWhileFailing = _pauseWhileFailing * 2 < _patrol ? _pauseWhileFailing * 2 : _patrol;
            _checking = MendAsync(readsContent: isFailing, cancel);
        }

        return false;
    }

    private async Task MendAsync(bool readsContent, CancellationToken cancel)
    {
        await ExpectedFailure.TryAsync(cache.MendAsync(items, readsContent, cancel), onFailure);
        _checkedAt = time.GetTimestamp();
    }
}
