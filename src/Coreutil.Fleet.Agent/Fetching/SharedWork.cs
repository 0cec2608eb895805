namespace Coreutil.Fleet.Fetching;

/// <summary>Lets concurrent callers that want the same result wait for one run. A run is cancelled when its last caller leaves.</summary>
internal sealed class SharedWork
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Run> _runs = [];

    /// <param name="result">Names what the work makes.</param>
    /// <param name="source">Names where it comes from. If another source fails, a caller then tries its own.</param>
    public async Task RunAsync(string result, string source, Func<CancellationToken, Task> work, CancellationToken cancel)
    {
        while (true)
        {
            cancel.ThrowIfCancellationRequested();
            var run = Join(result, source, work);
            try
            {
                await run.Work.WaitAsync(cancel);
                return;
            }
            catch (FetchException) when (run.Source != source)
            {
                continue;
            }
            finally
            {
                await LeaveAsync(result, run);
            }
        }
    }

    private Run Join(string result, string source, Func<CancellationToken, Task> work)
    {
        lock (_lock)
        {
            if (!_runs.TryGetValue(result, out var run) || run.Work.IsCompleted)
            {
                var stop = new CancellationTokenSource();
                run = new Run(source, Task.Run(() => work(stop.Token), CancellationToken.None), stop);
                _runs[result] = run;
            }

            run.Callers++;
            return run;
        }
    }

    private async Task LeaveAsync(string result, Run run)
    {
        lock (_lock)
        {
            if (--run.Callers > 0)
            {
                return;
            }

            if (_runs.GetValueOrDefault(result) == run)
            {
                _runs.Remove(result);
            }
        }

        // The last caller waits for the end, so that no work outlives its callers.
        await run.Stop.CancelAsync();
        await run.Work.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        run.Stop.Dispose();
    }

    private sealed class Run(string source, Task work, CancellationTokenSource stop)
    {
        public string Source => source;

        public Task Work => work;

        public CancellationTokenSource Stop => stop;

        public int Callers { get; set; }
    }
}
