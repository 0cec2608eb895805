namespace Coreutil.Core.Tasks;

/// <summary>
/// Keeps slow work out of the pass of a loop. A pass waits for new work for one second in all, so quick work needs no further pass. The
/// rest continues in the background, and wakes the loop at its end. Only the loop calls it.
/// </summary>
public sealed class BackgroundWork<TKey, TWork>(TimeProvider time)
    where TKey : notnull
    where TWork : Task
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(1);

    private readonly Dictionary<TKey, TWork> _works = [];
    private readonly HashSet<TKey> _asked = [];
    private TimeSpan _waited;

    /// <summary>Also drops the results that the last pass did not ask for, because they may be out of date.</summary>
    public void BeginPass()
    {
        foreach (var key in _works.Keys.Where(key => _works[key].IsCompleted && !_asked.Contains(key)).ToArray())
        {
            _works.Remove(key);
        }

        _asked.Clear();
        _waited = TimeSpan.Zero;
    }

    /// <summary>Begins the work unless it has begun. Returns null while it runs, and then its ended task, once.</summary>
    public async Task<TWork?> TryTakeAsync(TKey key, Func<TWork> begin, Action wake, CancellationToken cancel)
    {
        _asked.Add(key);
        if (!_works.TryGetValue(key, out var work))
        {
            _works[key] = work = begin();
            await WaitBrieflyAsync(work, cancel);
            if (!work.IsCompleted)
            {
                _ = WakeAtEndAsync(work, wake);
                return null;
            }
        }

        if (!work.IsCompleted)
        {
            return null;
        }

        _works.Remove(key);
        return work;
    }

    private static async Task WakeAtEndAsync(Task work, Action wake)
    {
        await work.EndAsync();
        wake();
    }

    private async Task WaitBrieflyAsync(Task work, CancellationToken cancel)
    {
        if (!work.IsCompleted && _waited < _patience)
        {
            long started = time.GetTimestamp();
            await Waiting.AnyAsync(time, _patience - _waited, cancel, work);
            _waited += time.GetElapsedTime(started);
        }
    }
}
