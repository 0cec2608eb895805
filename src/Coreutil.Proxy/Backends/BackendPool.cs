namespace Coreutil.Proxy.Backends;

/// <summary>The healthy instances behind one route or port. It outlives each table, so a waiting client sees a new instance.</summary>
internal sealed class BackendPool(TimeProvider time)
{
    /// <summary>How long a client waits for an instance. That bridges the restart of a service with only one.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>The time for the start of a successor, after an instance has drained and stopped.</summary>
    private static readonly TimeSpan _successorTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Ends the wait for a successor even if no new table comes.</summary>
    private static readonly TimeSpan _longestWait = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);
    private volatile Backend[] _backends = [];
    private volatile Versions? _versions;
    private volatile bool _isDraining;
    private long _lastHealthy;
    private long _lastDraining;
    private uint _turn;

    // A proxy that starts during a drain has not seen the instance serve.
    private bool _isNew = true;

    public int Count => _backends.Length;

    /// <summary>The service has had no instance for so long that waiting is useless.</summary>
    public bool IsDown => _backends.Length == 0 && !ExpectsSuccessor && !IsRecent(_lastHealthy, Timeout);

    private bool ExpectsSuccessor => _isDraining || IsRecent(_lastDraining, _successorTimeout);

    /// <param name="updated">Those of them that have a newer version than the others.</param>
    public void Replace(Backend[] backends, bool isDraining, params Backend[] updated)
    {
        long now = time.GetTimestamp();
        if (_backends.Length > 0)
        {
            (_lastHealthy, _lastDraining) = (now, 0);
        }
        else if (_isDraining)
        {
            _lastDraining = now;
        }

        // A program that keeps crashing stops again and again, but has served nobody who could expect a successor.
        _isDraining = isDraining && (_isNew || _isDraining || IsRecent(_lastHealthy, Timeout));
        _isNew = false;
        _versions = updated.Length > 0 && updated.Length < backends.Length ? new([.. backends.Except(updated)], updated) : null;
        _backends = backends;
    }

    /// <summary>Ends the wait for a successor, because the route or the port is gone.</summary>
    public void Close() => (_isDraining, _lastDraining) = (false, 0);

    /// <summary>Tries instances until one accepts a connection. Other failures end it, because no request may run twice.</summary>
    /// <param name="client">Null: the least busy instance is used.</param>
    /// <exception cref="UnreachableException">None has within <see cref="Timeout"/>, and no successor is expected.</exception>
    public async Task<T> UseAsync<T>(Func<Backend, Task<T>> use, PoolClient? client, CancellationToken cancel)
    {
        for (long begun = time.GetTimestamp(); ; await Task.Delay(_pause, time, cancel))
        {
            if ((ChooseFor(client) ?? ChooseAmong(_backends)) is { } backend)
            {
                backend.CountWaiting(+1);
                try
                {
                    return await use(backend);
                }
                catch (Exception failure) when (failure is UnreachableException || failure.InnerException is UnreachableException)
                {
                    // The instance now has the highest cost, so the next round takes another one.
                }
                finally
                {
                    backend.CountWaiting(-1);
                }
            }

            if (time.GetElapsedTime(begun) >= (ExpectsSuccessor ? _longestWait : Timeout))
            {
                throw new UnreachableException();
            }
        }
    }

    private bool IsRecent(long timestamp, TimeSpan span) => timestamp != 0 && time.GetElapsedTime(timestamp) <= span;

    /// <summary>Returns null if any instance will do.</summary>
    private Backend? ChooseFor(PoolClient? client)
    {
        if (client is { HasAffinity: true })
        {
            return ChooseByAffinity(client.Value.Key);
        }

        if (client is null || _versions is not var (old, updated))
        {
            return null;
        }

        // The share of the updated instances only grows in a deployment, so each client changes its version once.
        double share = (double)updated.Length / (old.Length + updated.Length);
        var chosen = ChooseAmong(client.Value.Rank < share ? updated : old);
        return chosen is { HasFailedLately: false } ? chosen : null;
    }

    private Backend? ChooseByAffinity(ulong key) =>
        _backends.Where(backend => !backend.HasFailedLately).MaxBy(backend => Affinity.Score(key, backend.AffinityKey));

    private Backend? ChooseAmong(Backend[] backends)
    {
        long first = Interlocked.Increment(ref _turn);
        Backend? best = null;
        for (int offset = 0; offset < backends.Length; offset++)
        {
            var backend = backends[(first + offset) % backends.Length];
            if (best is null || backend.Cost < best.Cost)
            {
                best = backend;
            }
        }

        return best;
    }

    private sealed record Versions(Backend[] Old, Backend[] Updated);
}
