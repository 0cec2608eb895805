using System.Threading.Channels;

namespace Coreutil.Core.Tasks;

/// <summary>
/// Waiting and parallel work for the loops. Continuations run in the context of their caller, so that a simulation can run a whole fleet on one thread.
/// </summary>
public static class Waiting
{
    /// <summary>Returns when one of the tasks is completed, or after <paramref name="atMost"/>. It leaves no timer behind.</summary>
    public static async Task AnyAsync(TimeProvider time, TimeSpan atMost, CancellationToken cancel, params Task[] tasks)
    {
        // Round up to whole milliseconds. A fraction would be cut off, and the caller would loop without waiting.
        var whole = TimeSpan.FromMilliseconds(Math.Ceiling(atMost.TotalMilliseconds));

        // WaitAsync would capture a stack trace at each timeout, and leave its continuation on tasks that last for months.
        var due = new TaskCompletionSource();
        var first = Task.WhenAny([.. tasks, due.Task]);
        if (!first.IsCompleted && whole != TimeSpan.Zero)
        {
            using var timer = time.CreateTimer(_ => due.TrySetResult(), state: null, whole, Timeout.InfiniteTimeSpan);
            using var cancellation = cancel.Register(() => due.TrySetResult());
            await first.EndAsync();
        }

        due.TrySetResult();
        cancel.ThrowIfCancellationRequested();
    }

    /// <summary>
    /// Creates a signal for many waiting tasks. Their continuations never run inside a lock of the code that sets the signal. They run in the thread pool, or
    /// in the synchronization context if there is one.
    /// </summary>
    public static TaskCompletionSource NewSignal() =>
        new(SynchronizationContext.Current is null ? TaskCreationOptions.RunContinuationsAsynchronously : TaskCreationOptions.None);

    /// <summary>Returns null if no item arrives in time.</summary>
    public static async Task<T?> ReadWithinAsync<T>(this ChannelReader<T> from, TimeSpan limit, TimeProvider time, CancellationToken cancel)
        where T : struct
    {
        using var deadline = new Deadline(limit, time, cancel);
        try
        {
            return await from.ReadAsync(deadline.Token);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Waits for the end of a task and ignores its result.</summary>
    public static async Task EndAsync(this Task task) =>
        await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

    /// <summary>Runs all parts until one ends, and then ends the others. Without a cancellation it throws that part's failure.</summary>
    public static async Task UntilFirstEndAsync(IEnumerable<Func<CancellationToken, Task>> parts, CancellationToken cancel)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        Task[] running = [.. parts.Select(part => part(ending.Token))];
        var first = await Task.WhenAny(running);
        await ending.CancelAsync();
        await Task.WhenAll(running).EndAsync();
        if (!cancel.IsCancellationRequested)
        {
            await first;
        }
    }

    /// <summary>Processes the items in order, at most <paramref name="writers"/> at a time. It throws the first failure after all work has ended.</summary>
    public static Task EachAsync<T>(IEnumerable<T> items, int writers, Func<T, Task> work)
    {
        var open = new Queue<T>(items);
        return Task.WhenAll(Enumerable.Range(0, Math.Min(writers, open.Count)).Select(_ => WorkAsync()));

        async Task WorkAsync()
        {
            while (TryTake(out var item))
            {
                await work(item);
            }
        }

        bool TryTake([System.Diagnostics.CodeAnalysis.MaybeNullWhen(false)] out T item)
        {
            lock (open)
            {
                return open.TryDequeue(out item);
            }
        }
    }
}

/// <summary>Admits one caller at a time, in the order of their calls.</summary>
public sealed class Turns
{
    private Task _last = Task.CompletedTask;

    public async Task<Turn> TakeAsync(CancellationToken cancel)
    {
        var turn = new Turn();
        var before = Interlocked.Exchange(ref _last, turn.Ended);
        try
        {
            await before.WaitAsync(cancel);
            return turn;
        }
        catch (OperationCanceledException)
        {
            _ = before.ContinueWith(_ => turn.Dispose(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
            throw;
        }
    }

    public sealed class Turn : IDisposable
    {
        private readonly TaskCompletionSource _ended = Waiting.NewSignal();

        public Task Ended => _ended.Task;

        public void Dispose() => _ended.TrySetResult();
    }
}
