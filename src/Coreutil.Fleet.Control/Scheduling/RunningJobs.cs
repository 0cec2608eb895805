using Coreutil.Fleet.Jobs;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Recognises work that ends by itself: a job, a oneshot command, and the service of a timer with any <c>Type=</c>.</summary>
internal static class RunningJobs
{
    /// <summary>
    /// Returns a reason if the instance is a command that is running now, such as a backup. It must end before it is stopped.
    /// </summary>
    public static string? WhyBusy(ClusterState state, Instance instance)
    {
        bool isRunning = state.Jobs.TryGetValue(instance.Unit, out var job) && IsRunning(state, job, instance.Machine);
        return isRunning ? $"{instance.Unit} has not finished its command" : null;
    }

    /// <param name="machineId">Selects one machine of a global unit.</param>
    public static bool IsRunning(ClusterState state, Job job, string? machineId)
    {
        var published = state.StateOf(job, machineId ?? job.TargetMachine);
        var unit = published?.State;

        // A command that its machine cannot see may be running, unless the registry has its end.
        bool isHidden = published is { Staleness: not null } && !job.HasRun;
        bool isStarting = isHidden || unit is { Activity: Activity.Activating or Activity.Queued, SubState: not "auto-restart" };
        if (job.Requirements.IsOneTime)
        {
            return isStarting || IsOpen(state, job, job.OnlyRun);
        }

        bool hasProcess = isStarting || unit is { Activity: Activity.Active, SubState: "running" };
        return hasProcess && IsOfTimer(state, job) && !IsDaemon(job);
    }

    /// <summary>A launched service may have been started by fleet, so only a recorded firing counts for it.</summary>
    private static bool IsOfTimer(ClusterState state, Job service)
    {
        if (service.TargetState == TargetState.Loaded)
        {
            return state.Jobs.Values.Any(job => job.Requirements.Triggered == service.Name && IsTimer(job.Name))
                || FindPlannedServices(state).Contains(service.Name);
        }

        return state.Jobs.GetValueOrDefault($"{UnitName.WithoutSuffix(service.Name)}.timer") is { } timer
            && timer.Requirements.Triggered == service.Name && IsOpen(state, timer, timer.Runs.Last);
    }

    /// <summary>A restore destroys a new timer before its service, and it may have fired at the last moment.</summary>
    private static IEnumerable<string?> FindPlannedServices(ClusterState state) =>
        from step in state.DeploySteps
        where IsTimer(step.Unit)
        select Dependents.ReadTriggered(step.Unit, new(UnitText.Read(state.FindFile(step.To)?.Text ?? "")));

    private static bool IsTimer(string unit) => UnitName.Suffix(unit) == "timer";

    private static bool IsOpen(ClusterState state, Job job, UnitRun? run) => state.AsSeen(job, run)?.Result == RunResult.Running;

    /// <summary>A timer can also delay the start of a service that never ends.</summary>
    public static bool IsDaemon(Job job) => job.Requirements.Service is not { Check: null, Key: null }
        || new UnitFile(UnitText.Read(job.Unit.Text)).Value("Service", "Restart") is "always" or "on-success";
}
