namespace Coreutil.Core.Tasks;

/// <summary>A time limit for work that its caller may also cancel.</summary>
public sealed class Deadline : IDisposable
{
    private readonly TimeSpan _limit;
    private readonly CancellationTokenSource _late;
    private readonly CancellationTokenSource _either;

    public Deadline(TimeSpan limit, TimeProvider time, CancellationToken cancel)
    {
        _limit = limit;
        _late = new(limit, time);
        _either = CancellationTokenSource.CreateLinkedTokenSource(_late.Token, cancel);
    }

    /// <summary>Is cancelled when the time is up, or when the caller cancels.</summary>
    public CancellationToken Token => _either.Token;

    /// <summary>True if the time is up. The caller's cancellation does not count.</summary>
    public bool HasPassed => _late.IsCancellationRequested;

    /// <summary>Grants the whole time again, unless it is up.</summary>
    public void Restart() => _late.CancelAfter(_limit);

    public void Dispose()
    {
        _either.Dispose();
        _late.Dispose();
    }
}
