namespace Coreutil.Etcd.Server.Consensus;

/// <summary>
/// Ends the wait of a request after a time, or when its client is gone. <c>Task.WaitAsync</c> would do the same, but it would pass each result through one
/// more thread of the pool.
/// </summary>
internal readonly struct WaitLimit<T>(TaskCompletionSource<T> waiting, TimeSpan limit, TimeProvider time, CancellationToken cancel) : IDisposable
{
    private readonly ITimer _timer = time.CreateTimer(
        static waiting => ((TaskCompletionSource<T>)waiting!).TrySetException(new TimeoutException()), waiting, limit, Timeout.InfiniteTimeSpan);

    private readonly CancellationTokenRegistration _onCancel = cancel.UnsafeRegister(
        static (waiting, token) => ((TaskCompletionSource<T>)waiting!).TrySetCanceled(token), waiting);

    public void Dispose()
    {
        _timer.Dispose();
        _onCancel.Unregister();
    }
}
