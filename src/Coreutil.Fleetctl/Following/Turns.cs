namespace Coreutil.Fleetctl.Following;

/// <summary>
/// Runs a limited number of requests at the same time, in the order of their arrival. A wait needs no cancellation of its own, because
/// the requests before it end when they are cancelled.
/// </summary>
internal sealed class Turns(int most)
{
    private readonly Lock _lock = new();
    private readonly Queue<TaskCompletionSource> _waiting = [];
    private int _running;

    public async Task<T> RunAsync<T>(Func<Task<T>> request)
    {
        await EnterAsync();
        try
        {
            return await request();
        }
        finally
        {
            Leave();
        }
    }

    private Task EnterAsync()
    {
        lock (_lock)
        {
            if (_running < most)
            {
                _running++;
                return Task.CompletedTask;
            }

            var turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiting.Enqueue(turn);
            return turn.Task;
        }
    }

    private void Leave()
    {
        lock (_lock)
        {
            if (_waiting.TryDequeue(out var next))
            {
                next.SetResult();
            }
            else
            {
                _running--;
            }
        }
    }
}
