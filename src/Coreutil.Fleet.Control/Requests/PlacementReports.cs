using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Data;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Requests;

/// <summary>Collects the engine's reasons for one unit.</summary>
public static class PlacementReports
{
    public static PlacementReport Of(RegistrySnapshot snapshot, Job job)
    {
        var state = ClusterState.Of(snapshot);
        var (summary, machines) = Schedule.Explain(state, job);
        string? wait = ExplainWait(state, job);
        string?[] parts =
        [
            wait is not null && job.TargetMachine is { } machineId ? $"scheduled to Machine({machineId})" : summary,
            wait,
            new DataAdvice(state).For(job),
            ExplainNesting(state, job),
            job.Requirements.Resources.Reserved is > 0 and var bytes ? $"it reserves {Resources.Size(bytes)}" : null,
            state.StateOf(job, job.TargetMachine)?.Trouble is { } trouble ? $"it {trouble}" : null,
            DrainRules.FindDraining(snapshot).Contains(job.Name) ? "it may still have requests under way" : null,
            .. new InstanceWarnings(snapshot).Of(job.Name).Select(warning => $"it {warning}"),
            .. UnitWarnings.Of(job, snapshot).Select(warning => $"it {warning}"),
            ExplainRuns(state, job),
            Repairs.Explain(state, job),
            .. state.Deployments.Select(deployment => new Rollout(deployment, state).Explain(job.Name)),
            MoveStages.Explain(state, job),
            Drains.Explain(state, job),
        ];
        return new(job.Name, job.TargetMachine, string.Join("; ", parts.OfType<string>()), machines)
        {
            Stop = ExplainStop(state, job),
            Dependents = FindDependents(state, job),
        };
    }

    private static ImmutableArray<string> FindDependents(ClusterState state, Job job)
    {
        var board = new Board(state);
        var stops = board.MachinesOf(job).SelectMany(id => board.StopsWith(job, id)).Select(instance => instance.Unit);
        return [.. stops.Where(unit => unit != job.Name).Distinct().Order(StringComparer.Ordinal)];
    }

    /// <summary>Returns what the first machine of the unit waits for that does, or null.</summary>
    private static string? ExplainWait(ClusterState state, Job job)
    {
        if (state.IsPaused(job))
        {
            return $"it {MaintenanceText.DescribePause(job.App!)}";
        }

        var board = new Board(state);
        foreach (string machineId in board.MachinesOf(job).Where(state.Machines.ContainsKey))
        {
            if (state.NoteOf(job, machineId) is { } note)
            {
                return $"it {note.Text}";
            }

            if (Ties.FindAbsentService(job, machineId, state, board) is { } service)
            {
                return ExplainAbsence(service);
            }
        }

        return null;
    }

    private static string ExplainAbsence(Job service)
    {
        if (service.Application.IsJob)
        {
            return $"it does not start because of {service.Name}: {Ties.WhyNoTriggerStartsAJob}";
        }

        string command = service.TargetState == TargetState.Inactive ? "load" : "why";
        return $"it starts when {service.Name} is loaded there: run {Hint.Of(command, service.Name)}";
    }

    private static string? ExplainNesting(ClusterState state, Job job)
    {
        var sharers = new Board(state).DataUsers.Around(job).Select(other => other.Job);
        return Spreading.Explain(job, sharers, state.Jobs, state.Data) is { } nesting ? $"it {nesting}" : null;
    }

    private static string? ExplainRuns(ClusterState state, Job job) => RunReport.Of(job, state) switch
    {
        { Activates: null, Last: { Result: RunResult.Running } } => "it is running",
        { Activates: null, Last: { } run } => $"it {run.Outcome}; it runs again only with another file, or after 'fleetctl restart'",
        _ when TimerObstacles.Find(job, state) is { } obstacle => $"it {obstacle}",
        { Once: true, Activates: not null, Next: null, Last: null } when job.Runs.Since is not null && job.LaunchedOn is not null =>
            "none of its times lies in the future, so it never fires",
        { Last: ({ Result: RunResult.Failed or RunResult.Unknown } or { IsSkipped: true }) and var run } => $"its last run {run.Outcome}",
        _ => null,
    };

    private static string? ExplainStop(ClusterState state, Job job)
    {
        string[] machines = [.. new Board(state).MachinesOf(job)];
        if (job.TargetState != TargetState.Launched || machines.Length == 0)
        {
            return null;
        }

        var rule = new StopRule(state);
        var obstacles = machines.Select(id => rule.WhyNot(rule.StopsWith(job, id), StopLimits.Default.MaxUnavailable));
        return obstacles.FirstOrDefault(obstacle => obstacle is not null) is { } reason
            ? $"An operation may not stop it now: {reason}."
            : "An operation may stop it now.";
    }
}
