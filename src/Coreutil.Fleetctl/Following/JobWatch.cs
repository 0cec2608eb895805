using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleetctl.Following;

/// <summary>Waits for the run of a unit with <c>Once=true</c>, and says what keeps it from beginning.</summary>
internal sealed class JobWatch(IFleetApi api, AppletContext context, WaitPolicy policy)
{
    private static readonly TimeSpan _explanationPeriod = TimeSpan.FromSeconds(3);

    /// <summary>Returns the first run that is reached.</summary>
    /// <param name="advice">Tells the user what to do if fleetd does not answer any more.</param>
    /// <exception cref="FleetApiException">The unit is destroyed, or fleetd does not answer any more.</exception>
    /// <exception cref="UnitWaitException">The job cannot begin, or the number of attempts is exceeded.</exception>
    public async Task<UnitRun> WaitAsync(string name, Func<UnitRun, bool> isReached, string advice, CancellationToken cancel)
    {
        var watch = new OperationWatch(context, advice);
        var nextExplanation = _explanationPeriod;
        string? told = null;
        for (var pause = new PollPause(context.Time); ; await pause.TakeAsync(cancel))
        {
            var reports = await watch.AskAsync(limit => api.Operations.ListRunsAsync(name, limit), cancel);
            if (reports is not [{ Last: var run } report])
            {
                throw new FleetApiException($"somebody has destroyed or replaced {name}");
            }

            if (run is not null && isReached(run))
            {
                return run;
            }

            if (run is null && report.Obstacle is { } obstacle)
            {
                throw new UnitWaitException($"{name} {obstacle}");
            }

            if (policy.IsOver(pause.Waited))
            {
                throw new UnitWaitException($"timed out waiting for unit {name} to end");
            }

            if (pause.Waited >= nextExplanation)
            {
                nextExplanation = pause.Waited + _explanationPeriod;
                if (await watch.AskAsync(limit => ExplainAsync(name, run, limit), cancel) is { Length: > 0 } reason && reason != told)
                {
                    context.Error.WriteLine(told = reason);
                }
            }
        }
    }

    /// <summary>Returns an empty text for a job that simply works.</summary>
    private async Task<string> ExplainAsync(string name, UnitRun? run, CancellationToken cancel)
    {
        if (run is null)
        {
            return $"Still waiting for {name} to begin: {(await api.ExplainAsync(name, cancel))?.Describe()}";
        }

        int restarts = (await api.FindStatesAsync(name, cancel)).Select(state => state.Restarts).DefaultIfEmpty().Max();
        return restarts == 0 ? "" : $"Still waiting for {name} to end: it has failed, and Restart= has begun attempt {restarts + 1}";
    }
}
