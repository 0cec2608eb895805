using System.Collections.Immutable;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Foresees the steps of a restart, a scale, a rebalance or a reboot, before the engine plans them.</summary>
internal static class OperationSteps
{
    public static ImmutableArray<OperationStep> Foresee(OperationRequest request, ClusterState state)
    {
        if (request.Kind == OperationKind.Rebalance)
        {
            int most = Math.Min(request.Count ?? int.MaxValue, MoveReports.MaxListedMoves);
            return [.. new Rebalancer(state, request.Limits, moved: []).Plan().Take(most).Select(move => move.AsStep())];
        }

        var (steps, refusal) = OperationStages.Plan(request, state);
        bool lacksUnit = request.Units.Except(request.Files.Select(file => file.Name)).Any(unit => !state.Jobs.ContainsKey(unit));
        ThrowIfRefused(refusal, lacksUnit ? ErrorCode.NotFound : ErrorCode.Conflict);
        return steps;
    }

    /// <summary>Returns the changes of a scale with these steps, as the rules of admission need them.</summary>
    public static Proposal ProposeScale(
        ImmutableArray<OperationStep> steps, Dictionary<string, StoredUnit> files, RegistrySnapshot snapshot)
    {
        var units = steps.ToLookup(step => step.Action, step => step.Unit);
        var request = new AdmissionRequest
        {
            Units = [.. units[StepAction.Launch], .. units[StepAction.Check]],
            Files = [.. files.Select(file => new DeployFile(file.Key, file.Value.Text))],
            DesiredState = TargetState.Launched.ToWireName(),
            Remove = [.. units[StepAction.Destroy]],
        };
        return request.ProposalOn(snapshot);
    }
}
