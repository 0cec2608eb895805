using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>
/// Reboots one machine after the other, and ends with a rebalance. The first pending step has the turn, and the <see cref="RebootMark"/>
/// in its machine's drain has the stage. Each write is a compare-and-swap of one of the two, so any engine can continue after any write.
/// </summary>
internal sealed class RebootOperation(Operation operation, RegistrySnapshot snapshot, ClusterState state, EtcdHealth etcd, GateState stored)
{
    /// <summary>
    /// A reboot is ordered only after it has been allowed for this long. Load balancers notice the drain meanwhile, and the members of
    /// etcd have been asked for their health at least once.
    /// </summary>
    private static readonly TimeSpan _notice = EtcdSurvey.LongestCheck;

    /// <summary>A machine that has got its order has left after this time.</summary>
    private static readonly TimeSpan _orderTimeout = TimeSpan.FromMinutes(2);

    /// <summary>A machine has published its /run/reboot-required after this time.</summary>
    private static readonly TimeSpan _reportDelay = TimeSpan.FromSeconds(4);

    private readonly RebootRules _rules = new(operation.Request, snapshot, state, etcd, stored);

    private Gate Gate => _rules.Gate;

    private OperationStep Step => operation.Pending[0];

    private string Id => Step.Machine!;

    private string Name => DataTexts.Label(Id, state);

    /// <summary>The step has noted which run of fleetd was on the machine at the beginning. A boot brings another one.</summary>
    private bool HasRebooted => state.Machines[Id].Instance != Step.Instance;

    /// <summary>
    /// Cleans up the drain of a machine whose turn is over, because it has rebooted, or because the operation was aborted or has timed out.
    /// Returns null if the drain stays as it is.
    /// </summary>
    public static OperationAction.ChangeDrain? Release(string machineId, RegistrySnapshot snapshot, ClusterState state)
    {
        if (state.Drains[machineId] is not { Reboot: { } mark } drain || HasTurn(machineId, snapshot))
        {
            return null;
        }

        // The machine is still away. Its mark stays, so that no later reboot takes a second machine down.
        if (drain.IsRebooting && !state.HasAgent(machineId) && !snapshot.HostOf(machineId).IsForgotten)
        {
            var overdue = drain.At(RebootStage.Away) with { Failure = "it is not back from its reboot", Code = ReasonCode.MachineLost };
            return drain == overdue ? null : new(machineId, drain, overdue);
        }

        // Only this stage puts the order into the machine's assignment, so leaving it withdraws the order.
        if (mark.Stage == RebootStage.Ordered)
        {
            return new(machineId, drain, drain.At(RebootStage.Away));
        }

        // The drain ends, unless a user has asked for it too. A machine that has not booted yet may have read its order just before
        // that was withdrawn, so it gets no units until it would have left.
        bool mayStillGo = drain.IsRebooting && state.Machines.GetValueOrDefault(machineId)?.Instance == mark.Instance;
        var remaining = mark.KeepsDrain ? new Drain(drain.Limits) : null;
        return new(machineId, drain, remaining, MustHoldFor: mayStillGo ? _orderTimeout : default);
    }

    public static bool HasTurn(string machineId, RegistrySnapshot snapshot) =>
        snapshot.Drains.GetValueOrDefault(machineId)?.Reboot is { } mark
        && snapshot.Operations.GetValueOrDefault(mark.Operation) is { IsOpen: true, Pending: [{ Action: StepAction.Reboot } step, ..] }
        && step.Machine == machineId;

    public OperationAction Next()
    {
        if (operation.Pending.IsEmpty)
        {
            bool hasRebootedAny = operation.Finished.Any(step => step.Action == StepAction.Reboot);
            return hasRebootedAny ? RebalanceOperation.Next(operation, state) : OperationStages.Finish(operation);
        }

        var drain = state.Drains.GetValueOrDefault(Id);
        if (!state.HasAgent(Id))
        {
            return AwaitReturn(drain);
        }

        if (Step.Action == StepAction.Recover)
        {
            return FindTrouble(drain) is { } trouble
                ? Wait(ReasonCode.NotHealthy, $"{Name} is back, but {trouble}")
                : new OperationAction.Advance(operation.FinishFirst(Id), MustHoldFor: Readiness.Settling) { Recovered = Id };
        }

        if (HasRebooted)
        {
            var next = operation.FinishFirst(Id);
            var recovery = new OperationStep(StepAction.Recover, [.. drain?.Reboot?.Units ?? []], Id);
            return new OperationAction.Advance(next with { Pending = [recovery, .. next.Pending] });
        }

        return drain?.Reboot switch
        {
            null => Reorder() ?? BeginDrain(drain),
            { } other when other.Operation != operation.Id => Wait(ReasonCode.Conflict, $"an earlier reboot has not released {Name} yet"),
            { Stage: RebootStage.Draining } => Reorder() ?? Order(drain),
            { Stage: RebootStage.Ordered } => Wait(ReasonCode.NotStopped, $"{Name} has not shut down") with { Timeout = _orderTimeout },

            // It was away without a reboot, so all that allowed the order is old.
            _ => new OperationAction.ChangeDrain(Id, drain, drain.At(RebootStage.Draining)),
        };
    }

    private OperationAction AwaitReturn(Drain? drain)
    {
        if (snapshot.HostOf(Id).IsForgotten)
        {
            return new OperationAction.Advance(Skip([Step], "it was removed"));
        }

        return drain?.Reboot?.Stage == RebootStage.Ordered
            ? new OperationAction.ChangeDrain(Id, drain, drain.At(RebootStage.Away))
            : Wait(ReasonCode.MachineLost, $"{Name} is not back");
    }

    /// <summary>A primary may have come to this machine since the plan.</summary>
    private OperationAction.Advance? Reorder()
    {
        var best = operation.Pending.MinBy(step => RebootRules.CountPrimaries(step.Machine!, state))!;
        return best == Step ? null : new(operation with { Pending = [best, .. operation.Pending.Remove(best)] });
    }

    private OperationAction BeginDrain(Drain? present)
    {
        if (operation.Pending.Where(step => _rules.IsSkipped(step.Machine!)).ToArray() is [_, ..] needless)
        {
            return new OperationAction.Advance(Skip(needless, "it has no /run/reboot-required"), MustHoldFor: _reportDelay);
        }

        var mark = new RebootMark(operation.Id, Step.Instance!, RebootStage.Draining, KeepsDrain: present is not null);
        return WhenAllowed(new(Id, present, new(operation.Request.Limits) { Reboot = mark }));
    }

    /// <summary>Orders the reboot once the drain has emptied the machine.</summary>
    private OperationAction Order(Drain drain)
    {
        if (drain.Failure is { } failure)
        {
            return OperationStages.Halt(operation, OperationReason.Of(drain.Code, $"the drain of {Name} has failed: {failure}"));
        }

        if (state.Move is not null || Drains.Plan(state).Moves.Any(move => move.From == Id))
        {
            return Wait(ReasonCode.Conflict, Drains.WhyNoNextMove(state) ?? $"units are leaving {Name}") with { Timeout = null };
        }

        if (Drains.FindStopping(state, [Id]) is { } stopping)
        {
            return Wait(ReasonCode.NotStopped, $"{stopping} is still stopping");
        }

        var units = state.UnitsOn(state.Machines[Id]);
        var healthy = units.Where(job => !job.Requirements.IsOneTime && Readiness.IsPresumedHealthy(state, Instance.Of(job, Id)));
        var mark = drain.Reboot! with { Stage = RebootStage.Ordered, Units = [.. healthy.Select(job => job.Name)] };
        var order = new OperationAction.ChangeDrain(Id, drain, drain with { Reboot = mark }, MustHoldFor: _notice);
        return WhenAllowed(order with { Measure = () => Gate.Measure(Id, DowntimeCause.Reboot) });
    }

    private OperationAction WhenAllowed(OperationAction.ChangeDrain change)
    {
        if (Gate.FindOtherHolder(GateState.Reboot) is { } holder)
        {
            return Wait(ReasonCode.Conflict, $"{holder} is under way");
        }

        // A preview holds up no reboot, even if its deployment then fails.
        var runs = state.DataRuns.Where(run => run.From == Id || run.To == Id).Select(run => run.Title);
        var deployments = state.Deployments.Where(one => !one.Plan.IsOfPreview).Select(one => one.Title);
        if (deployments.Concat(runs).FirstOrDefault() is { } other)
        {
            // Deployments and runs end by their own timeouts, so this wait needs none.
            return Wait(ReasonCode.Conflict, $"{other} is under way") with { Timeout = null };
        }

        string? busy = new StopRule(state).WhyBusy(state.UnitsOn(state.Machines[Id]).Select(job => Instance.Of(job, Id)));
        string? obstacle = _rules.FindObstacle(Id) ?? busy;
        return obstacle is null ? change : Wait(ReasonCode.StopRefused, $"{Name} may not reboot: {obstacle}");
    }

    private string? FindTrouble(Drain? drain)
    {
        if (drain?.Reboot is not null)
        {
            return "it is still drained";
        }

        return Gate.BaselineOf(Id) is { } baseline ? Gate.FindMissing(Id, baseline) : null;
    }

    private Operation Skip(OperationStep[] steps, string reason) => operation with
    {
        Finished = [.. operation.Finished, .. steps.Select(step => step with { Action = StepAction.Skip, Note = reason })],
        Pending = operation.Pending.RemoveAll(steps.Contains),
    };

    private OperationAction.Wait Wait(string code, string text) => new(new(code, text, Machine: Id), operation.Request.Limits.Timeout);
}
