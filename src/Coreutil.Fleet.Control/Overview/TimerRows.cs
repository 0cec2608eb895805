using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Overview;

/// <summary>Judges timers and their services by the recorded runs, because a unit manager forgets a result at a move or a reboot.</summary>
internal sealed class TimerRows(ClusterState cluster)
{
    private readonly ILookup<string, Job> _timersByService = cluster.Jobs.Values
        .Where(job => job is { TargetState: TargetState.Launched, Runs.Last: not null, Requirements.Triggered: not null })
        .ToLookup(timer => timer.Requirements.Triggered!, StringComparer.Ordinal);

    public UnitRow WithRuns(UnitRow row, Job job)
    {
        if (row.State == UnitRow.Stopped && cluster.IsPaused(job))
        {
            return row with { Detail = "paused for maintenance" };
        }

        if (row.State == UnitRow.Running && TimerObstacles.Find(job, cluster) is { } obstacle)
        {
            return row with { State = UnitRow.Unready, Detail = obstacle };
        }

        if (row.State is not (UnitRow.Stopped or UnitRow.Inactive) || LastRunOf(job) is not { } run)
        {
            return row;
        }

        string detail = $"its last run {run.Outcome}";
        if (run.Result is RunResult.Failed or RunResult.Unknown)
        {
            return row with { State = UnitRow.Failed, Detail = detail };
        }

        return run.IsSkipped ? row with { State = UnitRow.Skipped, Detail = detail } : row;
    }

    private UnitRun? LastRunOf(Job service) =>
        _timersByService[service.Name].Select(timer => cluster.AsSeen(timer, timer.Runs.Last)).MaxBy(run => run?.Started);
}
