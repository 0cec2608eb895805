using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Plans a rebalance, and proposes its next move.</summary>
internal sealed class RebalanceRequests(OperationContext context)
{
    /// <summary>Returns at most this many of the moves that would balance the machines.</summary>
    public async Task<MoveReport> PlanAsync(int most, StopLimits limits, CancellationToken cancel)
    {
        var state = ClusterState.Of(await context.ReadAsync(cancel));
        var planned = most == 0 ? [] : new Rebalancer(state, limits, moved: []).Plan();
        return MoveReports.OfRebalance(state, [.. planned.Take(Math.Min(most, MoveReports.MaxListedMoves))]);
    }

    public async Task<MoveReport> RebalanceAsync(RebalanceRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(request.Limits), ErrorCode.Invalid);
        var state = ClusterState.Of(await context.ReadNativeAsync(cancel));
        if (state.Move is not null)
        {
            return MoveReports.Of(state);
        }

        if (new Rebalancer(state, request.Limits, request.Moved).Plan(isNow: true).FirstOrDefault() is not { } next)
        {
            return MoveReports.OfRebalance(state, [.. new Rebalancer(state, request.Limits, request.Moved).Plan().Take(1)]);
        }

        if (Conflicts.FindHolder(next.Units, state) is { } holder)
        {
            throw Busy(holder);
        }

        var move = next with { IsProposed = true, Attempt = $"{context.Time.GetUtcNow().UtcTicks}" };
        if (await RegistryCall.RunAsync(context.Registry.ChangeMoveAsync(null, move, cancel)) == 0)
        {
            throw new FleetApiException("another move has just begun: run the command again");
        }

        return MoveReports.Of(state with { Move = move });
    }
}
