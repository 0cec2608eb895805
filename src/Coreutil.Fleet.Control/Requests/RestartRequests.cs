using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests;

/// <summary>Proposes the restart of one unit on one machine to the engine.</summary>
internal sealed class RestartRequests(OperationContext context)
{
    public async Task<Restart> RestartAsync(string unit, RestartRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(request.Limits), ErrorCode.Invalid);
        var snapshot = await context.ReadNativeAsync(cancel);
        ThrowIfRefused(OperationRules.WhyNoRestart(snapshot, unit, request.Machine));
        var present = snapshot.Restarts.GetValueOrDefault(Restart.NameOf(unit, request.Machine));
        if (present?.Id == request.Id && present.Stage != RestartStage.Refused)
        {
            return present;
        }

        // The engine decides. This question only spares the store the proposals that it would refuse.
        var state = ClusterState.Of(snapshot);
        var restart = new Restart(request.Id, unit, request.Machine, request.Limits, RestartStage.Proposed, Units: [], Healthy: []);
        const string Occupied = "somebody else is restarting it";
        string? obstacle = present?.Stage is RestartStage.Proposed or RestartStage.Stopping
            ? Occupied
            : RestartStages.WhyNot(state.Jobs[unit], request.Machine, state, new(state), request.Limits.MaxUnavailable);
        if (obstacle is null && await RegistryCall.RunAsync(context.Registry.ChangeRestartAsync(present, restart, cancel)) > 0)
        {
            return restart;
        }

        return restart with { Stage = RestartStage.Refused, Reason = obstacle ?? Occupied };
    }

    public async Task<Restart> ReadAsync(string unit, string machineId, CancellationToken cancel) =>
        (await context.ReadAsync(cancel)).Restarts.GetValueOrDefault(Restart.NameOf(unit, machineId))
        ?? throw NotFound($"the registry has no restart of {unit} on Machine({machineId})");
}
