using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for operations that have ended short of their goal. One that has restored the old state needs nobody.</summary>
internal static class OperationFaults
{
    public static IEnumerable<Fault> Find(AlertFacts facts)
    {
        var names = facts.Overview.Units.Where(UnitFaults.IsDown).Select(row => row.Name);
        var down = names.Where(unit => IsInUse(unit, facts.Snapshot)).ToHashSet();
        return [.. FindDeployments(facts, down), .. FindDrains(facts), .. FindOthers(facts.Snapshot, down)];
    }

    private static bool IsInUse(string unit, RegistrySnapshot snapshot) => snapshot.Jobs.GetValueOrDefault(unit) is { IsStopped: false };

    private static IEnumerable<Fault> FindDeployments(AlertFacts facts, HashSet<string> down)
    {
        foreach (var halted in facts.Snapshot.Deployments.Values.Where(IsHalted))
        {
            string cause = $"deployment {halted.Number} is halted: {halted.Progress.Failure}";
            var fault = AlertKind.DeploymentHalted.Of($"{halted.Number}", cause, "fleetctl history");
            bool isNew = facts.Earlier is { } earlier && !IsHalted(earlier.Deployments.GetValueOrDefault(halted.Number));

            // The record stays halted for good, so an alert that has ended must not return with the next restart of a unit.
            bool isOpen = facts.Earlier is null || facts.Known.Any(alert => alert.Key == fault.Alert.Key);
            if (isNew || (isOpen && NeedsRepair(halted, facts.Snapshot, down)))
            {
                yield return fault;
            }
        }

        static bool IsHalted(Deployment? deployment) => deployment?.Progress.Phase == OperationPhase.Halted;
    }

    /// <summary>True if the units that no later deployment has taken over are down, or run both versions.</summary>
    private static bool NeedsRepair(Deployment halted, RegistrySnapshot snapshot, HashSet<string> down)
    {
        var later = snapshot.Deployments.Values.Where(one => one.Number > halted.Number);
        var lasting = later.Where(one => one.Progress.Phase is OperationPhase.Done or OperationPhase.Halted);
        if (halted.Plan.Steps is [])
        {
            // An unreadable plan names no units, so only a later deployment shows that somebody has looked after them.
            return !lasting.Any();
        }

        var takenOver = lasting.SelectMany(one => one.Plan.Steps).Select(step => step.Unit).ToHashSet();
        var left = halted.Plan.Steps.Where(step => !takenOver.Contains(step.Unit) && IsInUse(step.Unit, snapshot)).ToList();
        var replaced = left.FindAll(step => step is { From: not null, RunsOnce: false, IsCheck: false });
        bool hasNew = replaced.Exists(step => step.FileOf(snapshot.Jobs[step.Unit]) == step.To);
        bool hasOld = replaced.Exists(step => step.FileOf(snapshot.Jobs[step.Unit]) == step.From);
        return (hasNew && hasOld) || left.Exists(step => down.Contains(step.Unit) || step.Healthy.Any(down.Contains));
    }

    private static IEnumerable<Fault> FindDrains(AlertFacts facts)
    {
        foreach (var (id, reason, code) in HaltedDrain.Among(facts.Snapshot.Drains))
        {
            if (facts.Snapshot.Drains[id].IsRebooting)
            {
                // The subject is that of the operation, whose record expires.
                string cause = $"{facts.NameOf(id)} is not back from its reboot: bring it back, or remove it";
                yield return AlertKind.OperationHalted.Of("reboot", cause, "fleetctl list-machines --all");
            }
            else if (code != ReasonCode.Aborted && facts.Snapshot.Jobs.Values.Any(job => job.TargetMachine == id))
            {
                string cause = $"the drain of {facts.NameOf(id)} is halted: {reason}";
                yield return AlertKind.OperationHalted.Of($"drain {id}", cause, "fleetctl drain", id);
            }
        }
    }

    private static IEnumerable<Fault> FindOthers(RegistrySnapshot snapshot, HashSet<string> down)
    {
        // A later attempt takes the place of an earlier one.
        foreach (var operation in snapshot.Operations.Values.OrderByDescending(one => one.Time).DistinctBy(SubjectOf))
        {
            if (operation is { Phase: OperationPhase.Halted, Reason: { } reason } && !IsSettled(operation, reason))
            {
                string subject = SubjectOf(operation);
                string next = reason.Unit is null ? AdviseRetry(operation) : "fleetctl why";
                yield return AlertKind.OperationHalted.Of(subject, $"'{subject}' is halted: {reason.Text}", next, reason.Unit);
            }
        }

        bool IsSettled(Operation operation, OperationReason reason) => reason switch
        {
            { Code: ReasonCode.Aborted } => true,
            { Unit: null } => false,
            { Code: ReasonCode.UnitFailed or ReasonCode.NotHealthy } when IsAtLastUnit(operation) => !down.Contains(reason.Unit),
            _ => !IsInUse(reason.Unit, snapshot),
        };
    }

    private static string AdviseRetry(Operation operation) => operation.Request.Kind == OperationKind.Reboot
        ? "fleetctl reboot --if-required --all"
        : "fleetctl status";

    private static bool IsAtLastUnit(Operation operation) =>
        operation.Request.Kind != OperationKind.Rebalance && operation.Pending.All(step => step.Unit == operation.Reason?.Unit);

    private static string SubjectOf(Operation operation) =>
        $"{operation.Request.Kind.ToString().ToLowerInvariant()} {operation.Request.Units.FirstOrDefault()}".TrimEnd();
}
