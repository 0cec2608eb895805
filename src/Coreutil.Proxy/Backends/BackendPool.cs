namespace Coreutil.Proxy.Backends;

/// <summary>The healthy instances behind one route or port. It outlives each table, so a waiting client sees a new instance.</summary>
internal sealed class BackendPool(TimeProvider time)
{
    /// <summary>How long a client waits for an instance. That bridges the restart of a service with only one.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);
    private volatile Backend[] _backends = [];
    private long _lastHealthy;
    private uint _turn;

    public int Count => _backends.Length;

    /// <summary>The service has had no instance for so long that waiting is useless.</summary>
    public bool IsDown => _backends.Length == 0 && (_lastHealthy == 0 || time.GetElapsedTime(_lastHealthy) > Timeout);

    public void Replace(Backend[] backends)
    {
        if (_backends.Length > 0)
        {
            _lastHealthy = time.GetTimestamp();
        }

        _backends = backends;
    }

    /// <summary>Tries instances until one accepts a connection. Other failures end it, because no request may run twice.</summary>
    /// <exception cref="UnreachableException">None has within <see cref="Timeout"/>.</exception>
    public async Task<T> UseAsync<T>(Func<Backend, Task<T>> use, CancellationToken cancel)
    {
        for (long begun = time.GetTimestamp(); time.GetElapsedTime(begun) < Timeout; await Task.Delay(_pause, time, cancel))
        {
            if (Choose() is not { } backend)
            {
                continue;
            }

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

        throw new UnreachableException();
    }

    private Backend? Choose()
    {
        var backends = _backends;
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
}
