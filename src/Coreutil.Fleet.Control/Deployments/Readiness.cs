using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Tells from the published states whether a unit does its work. Health needs evidence: a working agent must have seen the unit's present
/// file running and passing, or its command ending well. Each reason continues a sentence that begins with the unit's name.
/// </summary>
public static class Readiness
{
    /// <summary>The time for which a moved or restored unit must stay healthy. A unit that fails in its first second is also active before.</summary>
    public static readonly TimeSpan Settling = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Returns for how long units must be seen healthy. Only a check after <paramref name="wait"/> shows that they have stayed so, and a
    /// long <c>CheckIntervalSec=</c> delays that check. Half the timeout limits this addition.
    /// </summary>
    public static TimeSpan Observation(IEnumerable<Job> jobs, TimeSpan wait, TimeSpan timeout)
    {
        if (wait == TimeSpan.Zero)
        {
            return wait;
        }

        var lag = jobs.Select(job => job.Requirements.Service.CheckLag).DefaultIfEmpty().Max();
        return wait + (lag < timeout / 2 ? lag : timeout / 2);
    }

    /// <summary>Returns why the unit is not healthy on the machine, or null.</summary>
    public static string? FindTrouble(ClusterState state, Job job, string? machineId)
    {
        if (job.TargetState == TargetState.Inactive)
        {
            return null;
        }

        if (machineId is null)
        {
            return "has no machine";
        }

        if (!state.HasAgent(machineId))
        {
            bool isRegistered = state.Machines.ContainsKey(machineId);
            return isRegistered ? "is on a machine whose fleetd has ended" : "is on a machine that does not answer";
        }

        if (state.StateOf(job, machineId) is not { State: var unit } published)
        {
            return state.NoteOf(job, machineId)?.Text ?? "is not loaded yet";
        }

        if (published.Staleness is not null)
        {
            return published.Trouble;
        }

        if (unit.Loading != LoadStatus.Loaded)
        {
            return $"cannot be loaded ({unit.LoadState})";
        }

        if (job is { TargetState: TargetState.Launched, Application.IsJob: true })
        {
            var run = state.AsSeen(job, job.OnlyRun);
            return run?.Result == RunResult.Succeeded ? null : run?.Outcome ?? "has not begun yet";
        }

        if (job.TargetState == TargetState.Loaded || state.IsPaused(job) || HasEndedWell(state, job, published))
        {
            return null;
        }

        // Under load, instances with one worker take turns in being busy, so an operation would never see them all pass in time.
        if (published is { IsBusy: true, Withdrawal.PassesLate: true })
        {
            return null;
        }

        return unit.Activity.IsUp() || unit.IsQueued ? published.Trouble : $"is {unit.ActiveState} ({unit.SubState})";
    }

    /// <summary>An instance whose unit is destroyed has no trouble.</summary>
    public static string? FindTrouble(ClusterState state, Instance instance) =>
        state.Jobs.TryGetValue(instance.Unit, out var job) ? FindTrouble(state, job, instance.Machine ?? job.TargetMachine) : null;

    public static bool IsHealthy(ClusterState state, Job job) => FindTrouble(state, job, job.TargetMachine) is null;

    /// <summary>
    /// True if the instance is known not to work. An instance that no agent sees is not healthy, but it may still work.
    /// </summary>
    public static bool IsDown(ClusterState state, Instance instance)
    {
        string? machineId = instance.Machine ?? state.Jobs.GetValueOrDefault(instance.Unit)?.TargetMachine;
        bool isKnown = machineId is null || (state.HasAgent(machineId) && !state.Machines[machineId].Vitals.HasStaleStates);
        return isKnown && !IsPresumedHealthy(state, instance);
    }

    /// <summary>
    /// True if the instance is healthy, or lacks only the first answer of its check. A fleetd that has just started publishes all its units
    /// in that way, so a stop must treat them as units that serve.
    /// </summary>
    public static bool IsPresumedHealthy(ClusterState state, Instance instance)
    {
        if (FindTrouble(state, instance) is null)
        {
            return true;
        }

        var job = state.Jobs[instance.Unit];
        if (job.Application.IsJob || (instance.Machine ?? job.TargetMachine) is not { } machineId || !state.HasAgent(machineId))
        {
            return false;
        }

        return state.StateOf(job, machineId) is { State.Loading: LoadStatus.Loaded, TroubleCode: TroubleCode.CheckPending };
    }

    /// <summary>
    /// True if the instance is down because a user has stopped or removed a unit that it needs. Such an instance is no fault.
    /// </summary>
    public static bool IsLeftBehind(ClusterState state, Instance instance)
    {
        if (!state.Jobs.TryGetValue(instance.Unit, out var job) || FindTrouble(state, instance) is null)
        {
            return false;
        }

        TargetState? TargetOf(string name) => state.Jobs.GetValueOrDefault(name)?.TargetState;
        bool lacksPeer = job.Requirements.Peers.Any(name => TargetOf(name) is null or TargetState.Inactive);
        bool lacksNeed = job.Requirements.Needs.Any(name => TargetOf(name) is TargetState.Inactive);
        return lacksPeer || lacksNeed || WaitsForStoppedUnit(state, job, instance.Machine ?? job.TargetMachine);
    }

    /// <summary>
    /// True if the agent holds the unit back until a user loads the service that it triggers, or starts a unit that it needs. The desired
    /// states alone do not show the latter, because a unit that is only loaded is also started by the unit that needs it.
    /// </summary>
    public static bool WaitsForStoppedUnit(ClusterState state, Job job, string? machineId)
    {
        // A job that waits is not excused, because the services of its deployment rely on its run.
        if (job.Application.IsJob || state.StateOf(job, machineId) is not { } published)
        {
            return false;
        }

        // fleet 1.0 does not publish that a unit waits.
        bool isUpstream = state.Machines.GetValueOrDefault(published.MachineId)?.IsNative == false;
        bool isWaiting = published.IsWaiting || (isUpstream && published.State.Activity == Activity.Inactive);
        bool lacksNeed = isWaiting && Dependents.NeedsOf(job.Name, name => state.Jobs.GetValueOrDefault(name)?.Requirements.Needs ?? [])
            .Any(name => state.Jobs.GetValueOrDefault(name) is { TargetState: not TargetState.Launched });
        return lacksNeed || Ties.ServiceOf(job, state.Jobs) is { TargetState: TargetState.Inactive };
    }

    /// <summary>Returns a trouble that makes further waiting useless, or null.</summary>
    public static string? FindFailure(ClusterState state, Job job, string? machineId) => state.StateOf(job, machineId) switch
    {
        null when state.NoteOf(job, machineId) is { IsFinal: true } note => note.Text,
        { State: { Loading: LoadStatus.BadSetting or LoadStatus.Error } unit } => $"cannot be loaded ({unit.LoadState})",
        _ when job.TargetState != TargetState.Launched || state.IsPaused(job) => null,
        _ when job.Application.IsJob => job.OnlyRun is { Result: RunResult.Failed or RunResult.Unknown } run ? run.Outcome : null,

        // A stop can fail too, as that of a destroyed unit with the same file. The start is then still to come.
        { State.Activity: Activity.Failed, Start: null } published when PublishesResults(state, published) => null,
        { State.Activity: Activity.Failed } => "failed",
        { Start: StartResult.Failed } => "did not start, because a unit that it needs has failed",
        { Start: StartResult.Done } when !job.Requirements.IsOneTime && !IsLeftBehind(state, Instance.Of(job, machineId)) => "has ended",
        { State: { Restarts: > 0 } or { SubState: "auto-restart" } } => "ended and is started again",

        // Docker calls each container with a check unhealthy once it has ended. The unit of a .container file soon shows what follows.
        { Container.Status: not "running" } when job.Application.Container is not null => null,
        { Container.Health: "unhealthy", Trouble: var trouble } => trouble,
        _ => null,
    };

    /// <summary>
    /// True if a container without clients and checks has ended with success, as its file allows. It may have seeded a database, which a
    /// compose file does not declare. Another program that ends like this has usually put itself into the background.
    /// </summary>
    public static bool HasFinished(ClusterState state, Job job, string? machineId)
    {
        if (job.Application.Container is not { } container || container.One("PublishPort") is not null || container.HasCheck)
        {
            return false;
        }

        bool mayEnd = job.Requirements is { MayEnd: true, IsOneTime: false, Service: { Check: null, IsWithdrawn: false } };
        return mayEnd && state.StateOf(job, machineId) is { Start: StartResult.Done, IsWaiting: false, State.Activity: Activity.Inactive };
    }

    /// <summary>True if the unit manager or the agent has started the unit again, or is going to.</summary>
    public static bool IsRetried(ClusterState state, Job job, string? machineId) => state.StateOf(job, machineId) switch
    {
        null or { Container: { Status: "running", Health: "unhealthy" } } => false,
        { TroubleCode: TroubleCode.WaitsForRetry } or { State.SubState: "auto-restart" } => true,
        { State: var unit } => unit.Restarts > 0 && !unit.Activity.IsDown(),
    };

    private static bool HasEndedWell(ClusterState state, Job job, PublishedState published)
    {
        if (!job.Requirements.IsOneTime || published.State.Activity != Activity.Inactive)
        {
            return false;
        }

        bool isLaunched = job.IsGlobal || job.LaunchedOn == published.MachineId;
        return PublishesResults(state, published) ? published.Start == StartResult.Done : isLaunched;
    }

    /// <summary>fleet 1.0 publishes only that it has launched a unit, and not how the start has ended.</summary>
    private static bool PublishesResults(ClusterState state, PublishedState published) =>
        state.Machines.GetValueOrDefault(published.MachineId)?.IsNative == true;
}
