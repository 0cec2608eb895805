using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>Decides whether a deployment, a drain or a rebalance may begin. Each <c>Why…</c> returns the reason, or null.</summary>
internal static class OperationRules
{
    public const string NoEngine = "no running fleetd may be the engine: start one without disable_engine";
    public const string OtherReboot = "another reboot is under way: wait for it, or run 'fleetctl reboot --abort'";

    /// <summary>Returns the steps of a deployment, or the reason why it cannot begin.</summary>
    public static (ImmutableArray<DeployStep> Steps, string? Refusal) PlanDeployment(
        RegistrySnapshot snapshot, IReadOnlyDictionary<string, StoredUnit> files, bool isRollback, int maxUnavailable,
        StepOverrides overrides)
    {
        if (files.Keys.FirstOrDefault(snapshot.BrokenJobs.ContainsKey) is { } broken)
        {
            return ([], $"{broken} cannot be read in the registry: destroy it");
        }

        var state = Surge.WithoutExtras(ClusterState.Of(snapshot));
        return DeploySteps.Plan(state, files, isRollback, maxUnavailable, Leftovers.FindUnproven(snapshot), overrides);
    }

    public static string? WhyBadPace(DeployPace pace)
    {
        if (pace.Batch < 1 || pace.MaxUnavailable < 1)
        {
            return "--batch and --max-unavailable must be at least 1";
        }

        bool isWaitValid = pace.Wait.TotalHours is >= 0 and <= 1;
        bool isTimeoutValid = pace.Timeout is { TotalSeconds: >= 1, TotalHours: <= 1 };
        return isWaitValid && isTimeoutValid ? null : "--wait must be from 0s to 1h, and --timeout from 1s to 1h";
    }

    public static string? WhyBadLimits(StopLimits limits)
    {
        if (limits.MaxUnavailable < 1)
        {
            return "--max-unavailable must be at least 1";
        }

        return limits.Timeout > TimeSpan.Zero ? null : "--timeout must be more than 0s";
    }

    /// <summary>True if every engine that may lead carries out restarts, and every agent acknowledges a stop.</summary>
    public static bool HasRestarts(RegistrySnapshot snapshot) => snapshot.Layout.HasOperations();

    /// <summary>True if an engine runs that carries out an <see cref="Operation"/>.</summary>
    public static bool HasOperations(RegistrySnapshot snapshot) => HasRestarts(snapshot) && HasEngine(snapshot);

    public static bool HasEngine(RegistrySnapshot snapshot) =>
        snapshot.Machines.Values.Any(machine => machine is { IsNative: true, IsEngineDisabled: false, LeavesWith: null });

    public static string? WhyNoRestart(RegistrySnapshot snapshot, string unit, string machineId)
    {
        return WhyNotNative(snapshot) ?? RestartStages.WhyNotThere(unit, machineId, ClusterState.Of(snapshot));
    }

    public static string? WhyTooMany(int steps) =>
        steps > DeployPlan.MaxSteps ? $"a deployment changes at most {DeployPlan.MaxSteps} units, and this one has {steps}" : null;

    public static string? WhyNotNative(RegistrySnapshot snapshot)
    {
        if (snapshot.Layout.HasOperations())
        {
            return null;
        }

        string cause = snapshot.Machines.IsEmpty ? ", and none is registered at present" : "";
        return $"this needs coreutil's fleetd on all machines{cause}";
    }

    /// <summary>A drained machine counts as known while it is away, so that its drain can be ended.</summary>
    public static string? WhyUnknown(RegistrySnapshot snapshot, string machineId)
    {
        bool isKnown = snapshot.Machines.ContainsKey(machineId) || snapshot.Drains.ContainsKey(machineId);
        return isKnown ? null : $"Machine({machineId}) is not registered: see 'fleetctl list-machines'";
    }

    /// <summary>The reason why a deployment does not continue at present.</summary>
    public static OperationReason? WhyWaiting(RegistrySnapshot snapshot, Deployment deployment)
    {
        if (deployment.Progress.IsOver)
        {
            return null;
        }

        if (WhyNotNative(snapshot) is { } notNative)
        {
            return new(ReasonCode.Conflict, notNative);
        }

        var state = ClusterState.Of(snapshot);
        if (Conflicts.FindEarlier(deployment, state) is { } earlier)
        {
            return new(ReasonCode.Conflict, $"{earlier}");
        }

        return new Rollout(deployment, state).Next() is RolloutAction.Wait wait ? wait.Reason : null;
    }
}
