using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Journals;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Creates the unit of <c>fleetctl run</c>, follows it to its end, and destroys it.</summary>
internal sealed class JobRun(IFleetApi api, AppletContext context, string name)
{
    /// <summary>The time for the removal of the unit, also after Ctrl-C. It includes the usual limit of a stop.</summary>
    private static readonly TimeSpan _longestStop = TimeSpan.FromSeconds(100);

    private static readonly WaitPolicy _unlimited = new(Attempts: 0, IsNotWaiting: false);

    private string Advice =>
        $"{name} may still be in the cluster: see {Hint.Of("logs", name)}, and remove it with {Hint.Of("destroy", name)}.";

    /// <summary>
    /// Returns the exit code of the job. If its result is unknown, the unit stays, so that its journal can be read later.
    /// </summary>
    public async Task<int> RunAsync(UnitFile file, CancellationToken cancel)
    {
        try
        {
            await new WaitingLine(api, context).SendAsync(() => api.PutUnitAsync(name, "launched", file.Options, cancel), cancel);
            if (await new DataWarnings(api, context).TellAsync([name], cancel) is not [])
            {
                throw new UnitWaitException($"{name} has not run, because it cannot reach its data");
            }

            var (run, isComplete) = await FollowAsync(cancel);
            if (run.Result == RunResult.Unknown)
            {
                throw new FleetApiException($"{name} {run.Outcome}") { Advice = Advice };
            }

            if (run.Result == RunResult.Failed || run.IsSkipped || !isComplete)
            {
                context.Error.WriteLine($"{name} {run.Outcome}");
            }

            await RemoveAsync();
            int code = run.ExitCode ?? ExitCode.Failure;
            return code == ExitCode.Success && !isComplete ? ExitCode.Failure : code;
        }
        catch (UnitWaitException hopeless)
        {
            await RemoveAsync();
            throw new FleetApiException(hopeless.Message, hopeless);
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            context.Error.WriteLine($"Stopping {name}");
            await RemoveAsync();
            throw;
        }
    }

    private async Task<(UnitRun Run, bool IsComplete)> FollowAsync(CancellationToken cancel)
    {
        var jobs = new JobWatch(api, context, _unlimited);
        var begun = await jobs.WaitAsync(name, _ => true, Advice, cancel);
        var output = new JobOutput(api, context, name, begun.Machine);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        var printing = begun.Result == RunResult.Running ? output.FollowAsync(ended.Token) : Task.CompletedTask;
        UnitRun run;
        try
        {
            run = await jobs.WaitAsync(name, now => now.Result != RunResult.Running, Advice, cancel);
        }
        finally
        {
            ended.Cancel();
            await printing.EndAsync();
        }

        return (run, run.Result != RunResult.Unknown && await output.FinishAsync(run, cancel));
    }

    /// <summary>A failure here must not hide the result of the job.</summary>
    private async Task RemoveAsync()
    {
        using var limit = new CancellationTokenSource(_longestStop, context.Time);
        try
        {
            await api.DeleteUnitAsync(name, limit.Token);
            await new UnitWaiter(api, context).WaitForStopAsync(name, _unlimited, limit.Token);
        }
        catch (Exception failure) when (failure is FleetApiException or OperationCanceledException)
        {
            await context.Error.WriteLineAsync(Advice);
        }
    }
}
