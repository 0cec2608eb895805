using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>What the ingresses say about the requests of a stopping instance.</summary>
public enum DrainState
{
    /// <summary>An ingress has not answered yet, and may be dead.</summary>
    Unknown,
    Draining,
    Drained,
}

/// <summary>Decides whether a stop waits for requests.</summary>
public static class DrainRules
{
    /// <summary>A scale ends before its instances have stopped, so its record explains the stops that begin within this time.</summary>
    private static readonly TimeSpan _scaleReach = TimeSpan.FromMinutes(1);

    /// <summary>True if an operation stops the unit, and not a user's <c>stop</c>, <c>unload</c> or <c>destroy</c>.</summary>
    /// <param name="isExtra">The unit is the extra instance of a surge.</param>
    /// <param name="begun">The beginning of the stop.</param>
    public static bool IsVoluntary(RegistrySnapshot snapshot, string unit, string machineId, bool isExtra, DateTimeOffset begun)
    {
        if (!snapshot.Jobs.TryGetValue(unit, out var job))
        {
            return isExtra || snapshot.OpenDeployments.Any(one => Removes(one, unit)) || IsRemovedByScale(snapshot, unit, begun);
        }

        // The copy on a machine that was lost must not go on beside its replacement.
        bool isReplaced = !job.IsGlobal && job.LaunchedOn is { } other && other != machineId;
        return job.TargetState == TargetState.Launched && !isReplaced;
    }

    public static DrainState StateOf(RegistrySnapshot snapshot, string endpoint)
    {
        var reports = snapshot.Machines.Values.Select(machine => machine.Ingress?.Report).OfType<IngressReport>().ToList();
        if (reports.Exists(report => report.Draining.Contains(endpoint)))
        {
            return DrainState.Draining;
        }

        return reports.TrueForAll(report => report.Drained.Contains(endpoint)) ? DrainState.Drained : DrainState.Unknown;
    }

    /// <summary>True if no ingress has an older request of a lingering instance.</summary>
    public static bool IsSettled(RegistrySnapshot snapshot, string endpoint) => snapshot.Machines.Values
        .Select(machine => machine.Ingress?.Report).OfType<IngressReport>()
        .All(report => report.Settled.Contains(endpoint) || report.Drained.Contains(endpoint));

    /// <summary>True if a route of the unit has no other healthy instance than that on this machine.</summary>
    public static bool IsLast(RegistrySnapshot snapshot, string unit, string machineId)
    {
        var table = new RoutingTable(snapshot);
        return table.Routes.Where(routed => routed.Units.Any(job => job.Name == unit))
            .Any(routed => table.FindHealthy(routed.Units).All(state => (state.UnitName, state.MachineId) == (unit, machineId)));
    }

    /// <summary>Returns the units that are about to stop, and may have requests under way.</summary>
    public static string[] FindDraining(RegistrySnapshot snapshot) =>
    [
        .. from state in snapshot.States
           where state is { TroubleCode: TroubleCode.Stopping, Withdrawal: not null } && snapshot.Machines.ContainsKey(state.MachineId)
           where StateOf(snapshot, state.Withdrawal!.Endpoint) != DrainState.Drained
           select state.UnitName,
    ];

    private static bool Removes(Deployment deployment, string unit)
    {
        bool isPruned = deployment.Progress.IsCommitted && deployment.Plan.Removals.Any(removal => removal.Unit == unit);
        bool isUndone = deployment.IsRestoring && deployment.Plan.Steps.Any(step => step.Unit == unit && step.From is null);
        return isPruned || isUndone;
    }

    private static bool IsRemovedByScale(RegistrySnapshot snapshot, string unit, DateTimeOffset begun)
    {
        var actions =
            from operation in snapshot.Operations.Values
            where operation.IsOpen || begun - operation.Time < _scaleReach
            orderby operation.Time
            from step in operation.Finished.Concat(operation.Pending)
            where step.Unit == unit
            select step.Action;
        return actions.ToList() is [.., StepAction.Destroy];
    }
}
