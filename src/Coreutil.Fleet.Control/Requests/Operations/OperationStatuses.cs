using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Derives the status of each kind of operation from a snapshot.</summary>
internal static class OperationStatuses
{
    public static OperationStatus Of(Operation operation, RegistrySnapshot snapshot, EtcdHealth? etcd = null, GateState? gate = null)
    {
        var state = ClusterState.Of(snapshot);
        var status = new OperationStatus(operation.Id, operation.Request.Kind, operation.Phase, operation.Finished, operation.Reason);
        if (state.Move is { } move && move.Operation == operation.Id)
        {
            return MoveStatus.With(status, move, MoveStages.WhyOpen(move, state));
        }

        status = status with { Current = operation.Phase == OperationPhase.Done ? null : operation.Pending.FirstOrDefault() };
        if (!operation.IsOpen)
        {
            return status;
        }

        string waiting = (operation.IsPlanned ? OperationStages.Next(operation, snapshot, state, etcd, gate) : null) switch
        {
            OperationAction.Wait wait => wait.Reason.Text,
            OperationAction.ChangeDrain change => $"{DataTexts.Label(change.Machine, state)} is about to reboot",
            _ => "the engine has not taken the next step yet",
        };
        return status with { Waiting = waiting };
    }

    public static OperationStatus Of(Deployment deployment, RegistrySnapshot snapshot)
    {
        var reason = OperationRules.WhyWaiting(snapshot, deployment);
        var state = ClusterState.Of(snapshot);
        bool hasBegun = reason is { Code: ReasonCode.NotHealthy, Unit: { } unit } && state.Jobs.TryGetValue(unit, out var job)
            && !job.Requirements.IsOneTime && state.StateOf(job, reason.Machine) is not null;
        var status = DeploymentStatus.Of(deployment, reason?.Text, snapshot.Jobs);
        bool hasFailed = status.Phase is OperationPhase.Restored or OperationPhase.Halted;
        var unserved = status.IsOver ? Primaries.FindMissing(state, deployment.Plan.Steps.Select(step => step.Unit)) : [];
        var unrestored = status.Phase == OperationPhase.Restored ? FindUnrestored(deployment.Plan, state) : [];
        string[] warnings = [.. unrestored, .. unserved.Select(lack => lack.Text)];
        return status with
        {
            Steps = [.. status.Steps.Select(step => HasFinished(step) ? step with { Note = "it has ended with success" } : step)],
            Unhealthy = hasBegun && !deployment.IsRestoring ? reason : null,
            DownRoutes = FindDownRoutes(deployment.Plan, snapshot),
            OpenRoutes = hasFailed ? FindOpenRoutes(deployment.Plan, snapshot) : null,
            Warnings = warnings.Length == 0 ? null : warnings,
        };

        bool HasFinished(OperationStep step) => step.Note is null && state.Jobs.TryGetValue(step.Unit, out var ended)
            && Readiness.HasFinished(state, ended, step.Machine ?? ended.TargetMachine);
    }

    public static OperationStatus OfDrain(string[] ids, RegistrySnapshot snapshot)
    {
        var report = MoveReports.OfDrain(ClusterState.Of(snapshot), ids, most: 1, StopLimits.Default);
        var drains = snapshot.Drains.Where(drain => ids.Contains(drain.Key)).ToArray();
        var lost = drains.Where(drain => !drain.Value.WasAway).Select(drain => drain.Key).Except(snapshot.Machines.Keys)
            .Where(id => snapshot.Absent.GetValueOrDefault(id) is not { IsGone: true });
        return MoveStatus.OfDrain(ids, report, [.. drains.SelectMany(drain => drain.Value.Moved ?? [])], lost.FirstOrDefault());
    }

    private static string[] FindUnrestored(DeployPlan plan, ClusterState state)
    {
        var lost = (plan.Files?.Keys.AsEnumerable() ?? []).Union(plan.Steps.Select(step => step.Unit)).Where(new LostMachines(state).Have);
        var gone = plan.Steps.Where(step => step.From is not null && !state.Jobs.ContainsKey(step.Unit)).Select(step => step.Unit);
        return
        [
            .. lost.Select(unit => $"{unit} is on a machine that does not answer: see {Hint.Of("why", unit)}"),
            .. gone.Distinct().Select(unit => $"{unit} was destroyed meanwhile, and does not come back"),
        ];
    }

    /// <summary>Looks at the units that the steps replace or stop. The route of a new unit has never been up.</summary>
    private static string[]? FindDownRoutes(DeployPlan plan, RegistrySnapshot snapshot)
    {
        var replacing = plan.Steps.Where(step => step is { From: not null, IsCheck: false } or { Renames: not null });
        var units = replacing.SelectMany(step => step.Healthy.Add(step.Unit)).ToHashSet(StringComparer.Ordinal);
        var table = new RoutingTable(snapshot);
        var tested = plan.Steps.Where(step => step.TestsService).Select(step => step.Unit).ToHashSet(StringComparer.Ordinal);
        var concerned = table.Routes.Where(one => one.Units.Any(job => (job.IsStopped ? tested : units).Contains(job.Name)));
        string[] down = [.. concerned.Where(one => table.EndpointsOf(one.Units).Length == 0).Select(one => $"{one.Route}")];
        return down.Length == 0 ? null : down;
    }

    private static string[]? FindOpenRoutes(DeployPlan plan, RegistrySnapshot snapshot)
    {
        var state = ClusterState.Of(snapshot);
        var planned =
            from step in plan.Steps
            let unit = state.FindFile(step.To)
            where unit is not null
            select Job.Planned(step.Unit, unit, TargetState.Launched);
        string[] open = [.. LostPasswords.FindStillOpen(planned, new(snapshot)).Select(route => $"{route}")];
        return open.Length == 0 ? null : open;
    }
}
