using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Lists the runs of jobs, and marks one as done.</summary>
internal sealed class JobRunRecords(OperationContext context)
{
    public async Task<RunReport[]> ListAsync(string? unit, CancellationToken cancel)
    {
        var state = ClusterState.Of(await context.ReadAsync(cancel));
        var jobs = state.Jobs.Values.Where(job => unit is null || job.Name == unit);
        return [.. jobs.Select(job => RunReport.Of(job, state)).OfType<RunReport>()];
    }

    public async Task<RunReport> MarkDoneAsync(string unit, CancellationToken cancel)
    {
        var state = ClusterState.Of(await context.ReadAsync(cancel));
        var job = state.Jobs.GetValueOrDefault(unit) ?? throw NotFound($"{unit} does not exist");
        string hash = job.Application.OnceHash ?? throw new FleetApiException($"{unit} is not a job: it needs Once=true");
        var run = job.OnlyRun ?? throw new FleetApiException($"{unit} has not run with this file, so there is no run to mark");
        if (state.AsSeen(job, run)?.Result == RunResult.Running)
        {
            throw new FleetApiException($"{unit} is running: wait for it to finish, or stop it");
        }

        var done = run.Result == RunResult.Succeeded ? run : run.MarkDone(context.Time.GetUtcNow());
        var record = await RegistryCall.RunAsync(context.Registry.ChangeRunsAsync(unit, Mark, cancel));
        if (record?.RunOf(hash)?.Result != RunResult.Succeeded)
        {
            throw new FleetApiException($"the run of {unit} has changed meanwhile: see {Hint.Of("why", unit)}");
        }

        return RunReport.Of(job with { Runs = record }, state)!;

        // A damaged record has no hash, and would count for every later file. An adopted job keeps both of its hashes.
        RunRecord Mark(RunRecord found) => found.Last == run ? found with { Last = done, Hash = found.Hash ?? hash } : found;
    }
}
