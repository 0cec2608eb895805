using System.Diagnostics.CodeAnalysis;

namespace Coreutil.Proxy.Backends;

/// <summary>
/// Prepares the stop of one instance. Its requests are counted, because the stop waits for them. Its event streams and WebSockets never
/// end by themselves, so they do not count, and are ended.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source holds only a timer, which expires or is reset.")]
internal sealed class BackendDrain(TimeProvider time)
{
    private volatile CancellationTokenSource _streams = new(Timeout.InfiniteTimeSpan, time);
    private int _requests;

    public bool HasBegun { get; private set; }

    public bool HasRequests => Volatile.Read(ref _requests) > 0;

    public bool IsDone => HasBegun && !HasRequests;

    /// <summary>Cancelled when the streams that are open now must end.</summary>
    public CancellationToken StreamsEnd => _streams.Token;

    public void CountRequests(int change) => Interlocked.Add(ref _requests, change);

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
        HasBegun = false;
        _streams.CancelAfter(Timeout.InfiniteTimeSpan);
        if (_streams.IsCancellationRequested)
        {
            _streams = new(Timeout.InfiniteTimeSpan, time);
        }
    }
}
