using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Deployments;

/// <summary>Tells from the published states whether a unit does its work. Deployments and moves wait for this.</summary>
public static class Readiness
{
    /// <summary>The time for which a moved or restored unit must stay healthy. A unit that fails in its first second is also active before.</summary>
    public static readonly TimeSpan Settling = TimeSpan.FromSeconds(3);

    /// <summary>Returns why the unit is not healthy on the machine, or null. The text continues a sentence that begins with the unit's name.</summary>
    public static string? FindTrouble(ClusterState state, Job job, string? machineId) => state.StateOf(job, machineId) switch
    {
        _ when job.TargetState == TargetState.Inactive => null,
        _ when machineId is null => "has no machine",
        _ when !state.Machines.ContainsKey(machineId) => "is on a machine that does not answer",
        null => "is not loaded yet",
        { State: { Loading: not LoadStatus.Loaded } unit } => $"cannot be loaded ({unit.LoadState})",
        _ when job.TargetState == TargetState.Loaded => null,
        { State.Activity: Activity.Inactive } when job.Requirements.IsOneTime && (job.IsGlobal || job.LaunchedOn == machineId) => null,
        { State: var unit } when !unit.Activity.IsUp() => $"is {unit.ActiveState} ({unit.SubState})",
        var published => published.Trouble,
    };

    public static bool IsHealthy(ClusterState state, Job job) => FindTrouble(state, job, job.TargetMachine) is null;

    /// <summary>Returns a reason if the unit is a command that is running now, such as a backup. It must end before the unit is replaced or moved.</summary>
    public static string? WhyBusy(ClusterState state, Job job, string? machineId) =>
        job.Requirements.IsOneTime && state.StateOf(job, machineId)?.State is { Activity: Activity.Activating, SubState: not "auto-restart" } ? $"{job.Name} has not finished its command" : null;

    /// <summary>Returns a trouble that makes further waiting useless, or null.</summary>
    public static string? FindFailure(ClusterState state, Job job, string? machineId) => state.StateOf(job, machineId) switch
    {
        { State: { Loading: LoadStatus.BadSetting or LoadStatus.Error } unit } => $"cannot be loaded ({unit.LoadState})",
        _ when job.TargetState != TargetState.Launched => null,
        { State.Activity: Activity.Failed } => "failed",
        { State: { Restarts: > 0 } or { SubState: "auto-restart" } } => "ended and is started again",
        { Container.Health: "unhealthy", Trouble: var trouble } => trouble,
        _ => null,
    };
}
