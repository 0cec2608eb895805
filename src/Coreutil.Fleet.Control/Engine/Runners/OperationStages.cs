using System.Collections.Immutable;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>
/// Decides how an <see cref="Operation"/> continues, from the registry alone. The API plans a request only to refuse it early. The engine
/// plans it again with its first write, so two requests never act on the same old picture.
/// </summary>
internal static class OperationStages
{
    /// <summary>Returns the steps of a request, or the reason why it cannot be carried out.</summary>
    public static (ImmutableArray<OperationStep> Steps, string? Refusal) Plan(OperationRequest request, ClusterState state) =>
        request.Kind switch
        {
            OperationKind.Restart => RestartOperation.Plan(request, state),
            OperationKind.Scale => ScalePlan.For(request, state),
            OperationKind.Reboot => RebootRules.Plan(request, state),
            _ => ([], null),
        };

    public static OperationAction Next(
        Operation operation, RegistrySnapshot snapshot, ClusterState state, EtcdHealth? etcd = null, GateState? gate = null)
    {
        if (!operation.IsPlanned)
        {
            return Begin(operation, snapshot, state);
        }

        return operation.Request.Kind switch
        {
            OperationKind.Restart => new RestartOperation(operation, snapshot, state).Next(),
            OperationKind.Scale => new ScaleOperation(operation, snapshot, state).Next(),
            OperationKind.Rebalance => RebalanceOperation.Next(operation, state),
            OperationKind.Reboot =>
                new RebootOperation(operation, snapshot, state, etcd ?? EtcdHealth.Unchecked, gate ?? GateState.Empty).Next(),
            OperationKind.Deploy => Check(operation, state),
            _ => Halt(operation, new(ReasonCode.RegistryError, "its record in the registry is damaged")),
        };
    }

    public static OperationAction Halt(Operation operation, OperationReason reason) => new OperationAction.Advance(operation.Halt(reason));

    public static OperationAction Finish(Operation operation, TimeSpan after = default) =>
        new OperationAction.Advance(operation with { Phase = OperationPhase.Done }, after);

    /// <summary>A deployment without steps is in no history, and only waits until its units are healthy.</summary>
    private static OperationAction Check(Operation operation, ClusterState state)
    {
        if (DeployResult.FindDown(operation.Request.Units, state) is not { } down)
        {
            return Finish(operation);
        }

        return new OperationAction.Wait(down.Reason, down.IsFinal ? TimeSpan.Zero : operation.Request.Limits.Timeout);
    }

    private static OperationAction Begin(Operation operation, RegistrySnapshot snapshot, ClusterState state)
    {
        if (snapshot.Operations.Values.Any(other => ScaleOperation.HoldsBack(other, operation.Request, state)))
        {
            return new OperationAction.Wait(new(ReasonCode.Conflict, "a scale is changing units"));
        }

        bool isSecondReboot = operation.Request.Kind == OperationKind.Reboot
            && snapshot.Operations.Values.Any(other => other is { IsOpen: true, IsPlanned: true, Request.Kind: OperationKind.Reboot });
        var (steps, refusal) = isSecondReboot ? ([], OperationRules.OtherReboot) : Plan(operation.Request, state);
        if (refusal is not null)
        {
            return Halt(operation, new(ReasonCode.Conflict, refusal));
        }

        return new OperationAction.Advance(operation with { Pending = steps });
    }
}
