using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Decides how a restart continues. While it is stopping, the orders of the machine say "loaded" for its unit
/// (<see cref="AssignmentPlan"/>).
/// <code>
/// Proposed ──admitted──▶ Stopping ───the unit is down───▶ Starting ──healthy──▶ Done
///    └──▶ Refused            └──────────a failure or the timeout──┴──▶ Halted
/// </code>
/// </summary>
public static class RestartStages
{
    /// <summary>Without a time to stay up, a unit may need some attempts. More of them are not worth the timeout.</summary>
    private const int UnwatchedRestarts = 3;

    /// <summary>Returns the restart that should be in the registry now. The result is the same object while nothing changes.</summary>
    public static Restart Next(Restart restart, ClusterState state, StageTimes times)
    {
        if (WhyNotThere(restart.Unit, restart.Machine, state) is { } reason)
        {
            return Halt(restart, new(ReasonCode.Conflict, WhyEnded(restart.Unit, state) ?? reason));
        }

        var job = state.Jobs[restart.Unit];
        return restart.Stage switch
        {
            RestartStage.Proposed => Admit(restart, job, state),
            RestartStage.Stopping => Stop(restart, job, state, times),
            _ => Start(restart, job, state, times),
        };
    }

    public static string? WhyNotThere(string unit, string machineId, ClusterState state) =>
        FindJob(unit, machineId, state) is null ? $"{unit} is not launched on Machine({machineId})" : null;

    /// <summary>Returns why a unit of the restart is not healthy, or null.</summary>
    public static string? FindTrouble(Restart restart, ClusterState state) => JobsOf(restart, state)
        .Where(job => job.Name == restart.Unit || !Readiness.IsLeftBehind(state, Instance.Of(job, restart.Machine)))
        .Select(job => Readiness.FindTrouble(state, job, restart.Machine) is { } trouble ? $"{job.Name} {trouble}" : null)
        .FirstOrDefault(reason => reason is not null);

    /// <summary>True while the unit's own <c>TimeoutStartSec=</c> counts. The timeout follows it, so a job may take its time.</summary>
    public static bool IsInFirstStart(Restart restart, ClusterState state) =>
        state.HasAgent(restart.Machine) && state.Jobs.TryGetValue(restart.Unit, out var job)
        && state.StateOf(job, restart.Machine)?.State
            is { Activity: Activity.Activating or Activity.Queued, Restarts: 0, SubState: not "auto-restart" };

    /// <summary>
    /// A restart interrupts its own unit's command, because the user has named it. It waits for the command of any other unit.
    /// </summary>
    public static string? WhyNot(Job job, string machineId, ClusterState state, StopRule rule, int maxUnavailable)
    {
        var stops = rule.StopsWith(job, machineId);
        bool isCommand = job.Requirements.IsOneTime || RunningJobs.IsRunning(state, job, machineId);
        return rule.WhyNot(isCommand ? stops[1..] : stops, maxUnavailable);
    }

    private static Restart Admit(Restart restart, Job job, ClusterState state)
    {
        if (state.IsPaused(job))
        {
            return Halt(restart, new(ReasonCode.Conflict, $"{job.Name} {MaintenanceText.DescribePause(job.App!)}"));
        }

        var needs = Dependents.NeedsOf(job.Name, name => state.Jobs.GetValueOrDefault(name)?.Requirements.Needs ?? []);
        if (needs.FirstOrDefault(name => state.Jobs.GetValueOrDefault(name) is { IsStopped: true }) is { } stopped)
        {
            string text = $"{job.Name} needs {stopped}, which is stopped: {Hint.Of("start", stopped)} starts both";
            return Halt(restart, new(ReasonCode.Conflict, text));
        }

        var rule = new StopRule(state);
        if (WhyNot(job, restart.Machine, state, rule, restart.Limits.MaxUnavailable) is { } reason)
        {
            return restart with { Stage = RestartStage.Refused, Reason = reason };
        }

        // A command that needs the unit must not run again.
        var dependents = rule.StopsWith(job, restart.Machine)[1..].Select(instance => state.Jobs[instance.Unit])
            .Where(other => other is { TargetState: TargetState.Launched, RunsOnce: false });
        Job[] jobs = [job, .. dependents];
        var healthy = jobs.Where(one => Readiness.IsPresumedHealthy(state, Instance.Of(one, restart.Machine)));
        return restart with
        {
            Stage = RestartStage.Stopping,
            Units = [.. jobs.Select(one => one.Name)],
            Healthy = [.. healthy.Select(one => one.Name)],
        };
    }

    private static Restart Stop(Restart restart, Job job, ClusterState state, StageTimes times)
    {
        var published = state.StateOf(job, restart.Machine);
        if (HasStopped(published))
        {
            var unit = published!.State;
            return restart with { Stage = RestartStage.Starting, Stopped = new(unit.ActiveState, unit.SubState, unit.Restarts) };
        }

        // The start of a dependent may have started the unit again. No limit of the unit itself then ends the wait.
        bool isUp = published?.State.Activity == Activity.Active;
        var withdrawal = JobsOf(restart, state).Max(one => one.Requirements.Service.Delay + (2 * one.Requirements.Service.DrainTimeout));
        var limit = isUp ? restart.Limits.Timeout + withdrawal : restart.Limits.TimeToStop(state.HasAgent(restart.Machine));
        var late = new OperationReason(ReasonCode.NotStopped, $"{job.Name} has not stopped").After(limit);
        return times.InStage < limit ? restart : Halt(restart, late);
    }

    /// <summary>A unit that was down before has a result of its last start until the agent has seen the order to stop.</summary>
    private static bool HasStopped(PublishedState? published) => published is { Start: null } && published.State.Activity.IsDown();

    private static Restart Start(Restart restart, Job job, ClusterState state, StageTimes times)
    {
        if (FindFailure(restart, job, state) is { } failure)
        {
            return Halt(restart, failure);
        }

        var observation = Readiness.Observation(JobsOf(restart, state), restart.Wait, restart.Limits.Timeout);
        if (times.Healthy >= Readiness.Settling && times.Healthy >= observation)
        {
            return restart with { Stage = RestartStage.Done };
        }

        var timeout = restart.Limits.Timeout;
        return !IsInFirstStart(restart, state) && times.InStage >= timeout && FindTrouble(restart, state) is { } trouble
            ? Halt(restart, new OperationReason(ReasonCode.NotHealthy, trouble).After(timeout))
            : restart;
    }

    /// <summary>A dependent counts once it has had its own start, which follows that of the unit.</summary>
    private static OperationReason? FindFailure(Restart restart, Job job, ClusterState state)
    {
        int allowedRestarts = restart.Wait > TimeSpan.Zero ? 0 : UnwatchedRestarts;
        bool isUp = state.StateOf(job, restart.Machine)?.State.Activity.IsUp() == true;
        return JobsOf(restart, state).Where(one => one.Name == job.Name || (isUp && HasFailedAnew(one)))
            .Select(one => StartFailures.Find(state, one, restart.Machine, allowedRestarts))
            .FirstOrDefault(failure => failure is not null);

        bool HasFailedAnew(Job dependent) => restart.Healthy.Contains(dependent.Name)
            && state.StateOf(dependent, restart.Machine) is { IsWaiting: false, State.Activity: Activity.Failed };
    }

    private static string? WhyEnded(string unit, ClusterState state) => state.Jobs.GetValueOrDefault(unit) switch
    {
        null => $"somebody has destroyed {unit} before it was launched",
        { TargetState: not TargetState.Launched } => $"somebody has stopped {unit} during its restart",
        _ => null,
    };

    private static Restart Halt(Restart restart, OperationReason reason) =>
        restart with { Stage = RestartStage.Halted, Reason = reason.Text, Error = reason };

    private static ImmutableArray<Job> JobsOf(Restart restart, ClusterState state) =>
        [.. restart.Units.Select(name => FindJob(name, restart.Machine, state)).OfType<Job>()];

    /// <summary>Returns the job if it should run on the machine.</summary>
    private static Job? FindJob(string name, string machineId, ClusterState state)
    {
        if (state.Jobs.GetValueOrDefault(name) is not { TargetState: TargetState.Launched } job)
        {
            return null;
        }

        bool isThere = job.IsGlobal ? state.HoldersOf(name).Contains(machineId) : job.TargetMachine == machineId;
        return isThere ? job : null;
    }
}
