using System.Diagnostics.CodeAnalysis;

namespace Coreutil.Proxy.Backends;

/// <summary>
/// Prepares the stop of one instance. Its requests are counted, because the stop waits for them. Its event streams and WebSockets never
/// end by themselves, so they do not count, and are ended.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source holds only a timer, which expires or is reset.")]
internal sealed class BackendDrain(TimeProvider time)
{
    private readonly Lock _lock = new();
    private volatile CancellationTokenSource _streams = new(Timeout.InfiniteTimeSpan, time);
    private int _requests;
    private long _lastNumber;

    // While the instance lingers, and afterwards: the last request from before that, and how many up to it are under way.
    private long? _lastOlder;
    private int _older;

    public bool HasBegun { get; private set; }

    public bool HasRequests => Volatile.Read(ref _requests) > 0;

    /// <summary>The instance lingers, and its older requests have ended.</summary>
    public bool IsSettled => _lastOlder is not null && !HasBegun && Volatile.Read(ref _older) == 0;

    /// <summary>An older request that is left has had its time, and must not keep all visitors waiting for as long again.</summary>
    public bool IsDone
    {
        get
        {
            lock (_lock)
            {
                return HasBegun && _requests == _older;
            }
        }
    }

    /// <summary>Cancelled when the streams that are open now must end.</summary>
    public CancellationToken StreamsEnd => _streams.Token;

    /// <summary>Returns the number of the request, for <see cref="Leave"/>.</summary>
    public long Enter()
    {
        lock (_lock)
        {
            _requests++;
            return ++_lastNumber;
        }
    }

    public void Leave(long number)
    {
        lock (_lock)
        {
            _requests--;
            _older -= number <= _lastOlder ? 1 : 0;
        }
    }

    /// <summary>Makes the present requests the older ones. Further calls change nothing.</summary>
    public void Linger()
    {
        lock (_lock)
        {
            if (_lastOlder is null)
            {
                (_lastOlder, _older) = (_lastNumber, _requests);
            }
        }
    }

    public void Begin(TimeSpan streamTimeout)
    {
        if (!HasBegun)
        {
            HasBegun = true;
            _streams.CancelAfter(streamTimeout);
        }
    }

    /// <summary>Lets streams last again, because the stop was called off, or because a successor may get the same port.</summary>
    public void Reset()
    {
        lock (_lock)
        {
            (HasBegun, _lastOlder, _older) = (false, null, 0);
        }

        _streams.CancelAfter(Timeout.InfiniteTimeSpan);
        if (_streams.IsCancellationRequested)
        {
            _streams = new(Timeout.InfiniteTimeSpan, time);
        }
    }
}
