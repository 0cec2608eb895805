using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Metrics;

/// <summary>A value, or the reason why it is missing. Both are null if the machine does not have the source.</summary>
internal sealed record Reading<T>(T? Value, string? Failure = null)
    where T : class
{
    public bool IsExpected => Value is not null || Failure is not null;
}

/// <summary>
/// Reads one part of the metrics in the background. A scrape joins the read that is under way, so a disk or a daemon that hangs costs one
/// thread or connection, however many scrapes come.
/// </summary>
/// <param name="read">Returns null if the machine does not have the source. It may block, and may fail like any input.</param>
/// <param name="time">The clock.</param>
internal sealed class MetricsSource<T>(Func<Task<T?>> read, TimeProvider time)
    where T : class
{
    private readonly Lock _lock = new();
    private Task<Reading<T>>? _reading;

    public async Task<Reading<T>> ReadAsync(TimeSpan patience, CancellationToken cancel)
    {
        try
        {
            return await Join().WaitAsync(patience, time, cancel);
        }
        catch (TimeoutException)
        {
            return new(null, "it does not answer in time");
        }
    }

    private Task<Reading<T>> Join()
    {
        lock (_lock)
        {
            return _reading is { IsCompleted: false } ? _reading : _reading = Task.Run(TryReadAsync);
        }
    }

    private async Task<Reading<T>> TryReadAsync()
    {
        try
        {
            return new(await read());
        }
        catch (OperationCanceledException)
        {
            return new(null, "it does not answer in time");
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            return new(null, failure.Message);
        }
    }
}
