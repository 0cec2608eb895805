using Coreutil.Fleet.Api;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Fleetctl.Older;

/// <summary>Proposes each move of a rebalance to an engine before 0.4.0, while its status is being read.</summary>
internal sealed class OlderRebalance(IFleetApi api, StopLimits limits, int most)
{
    private OperationStatus _status = new("rebalance", OperationKind.Rebalance, OperationPhase.Running, []);
    private Move? _move;

    /// <summary>A refusal of the first request ends the command at once. A follower would take it for an outage.</summary>
    public async Task<StatusReader> BeginAsync(CancellationToken cancel)
    {
        await ProposeAsync(cancel);
        return ReadAsync;
    }

    private async Task<OperationStatus> ReadAsync(CancellationToken cancel)
    {
        if (_move is null)
        {
            return await ProposeAsync(cancel);
        }

        var report = await api.Operations.PlanMovesAsync([], most: 0, limits.MaxUnavailable, cancel);
        if (report.Current?.Reason is { } failure)
        {
            _status = _status.Halt(failure with { Machine = _move.To });
        }

        if (_status.Reason is not null || _move.IsSame(report.Current))
        {
            _move = _move.IsSame(report.Current) ? report.Current : _move;
            return MoveStatus.With(_status, report.Current, report.Waiting);
        }

        if ((await api.FindUnitAsync(_move.Units[0], cancel))?.MachineId != _move.From)
        {
            _status = _status with { Steps = _status.Steps.Add(_move.AsStep()) };
        }
        else if (!_move.IsProposed)
        {
            return _status.Halt(MoveStages.Returned(_move));
        }

        _move = null;
        return await ProposeAsync(cancel);
    }

    private async Task<OperationStatus> ProposeAsync(CancellationToken cancel)
    {
        var request = new RebalanceRequest(limits, [.. _status.Steps.SelectMany(step => step.Units)]);
        var report = _status.Steps.Length < most ? await api.Operations.RebalanceAsync(request, cancel) : null;
        if (report is null or { Current: null, Planned.IsEmpty: true })
        {
            return _status with { Phase = OperationPhase.Done };
        }

        // The way back of an earlier operation is no failure of this one.
        _move = report.Current is { Failure: null } move ? move : null;
        return _status with { Waiting = report.Waiting ?? "no engine has begun the next move" };
    }
}
