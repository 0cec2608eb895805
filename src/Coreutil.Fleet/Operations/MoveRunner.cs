using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Operations;

/// <summary>
/// Writes the decisions of <see cref="MoveStages"/>, <see cref="Drains"/> and <see cref="Repairs"/>. A drain or a rebalance learns the
/// result of its move before the move changes, so no engine can lose that result or try the same move for ever.
/// </summary>
internal sealed class MoveRunner(IRegistry registry, ILogger log)
{
    public void Continue(OperationPass pass)
    {
        var state = pass.State;
        if (state.Move is not { } move)
        {
            return;
        }

        pass.IsBusy = true;
        var stage = (string.Join(' ', move.Units), move.From, move.To, move.HasLeft, move.IsProposed);
        var next = MoveStages.Next(move, state, pass.MeasureStage("move", stage, isHealthy: MoveStages.WhyOpen(move, state) is null));
        if (ReferenceEquals(next, move))
        {
            return;
        }

        bool hasArrived = next is null && move.HasLeft;
        bool hasResult = move.Failure is null && (hasArrived || next?.Failure is not null);
        if (hasResult && (TryTellDrain(move, next?.Reason, pass) || TryTellRebalance(move, next?.Reason, pass)))
        {
            return;
        }

        pass.Add(cancel => registry.ChangeMoveAsync(move, next, cancel));
    }

    public void BeginNext(OperationPass pass)
    {
        var state = pass.State;
        var (next, held) = Drains.Next(state);
        foreach (var (machineId, reason) in held)
        {
            pass.IsBusy = true;
            var drain = state.Drains[machineId];
            if (pass.Measure($"drain {machineId}", drain) >= drain.Limits.Timeout)
            {
                var late = new OperationReason(ReasonCode.StopRefused, reason).After(drain.Limits.Timeout);
                pass.Add(cancel => HaltAsync(machineId, drain, late, cancel));
            }
        }

        if (next is not null)
        {
            pass.Add(cancel => registry.ChangeMoveAsync(null, next, cancel));
        }

        var troubled = pass.Index.Troubled.Select(state.Jobs.GetValueOrDefault).OfType<Job>();
        foreach (var job in troubled.Where(job => Repairs.KeepsFailing(state, job)))
        {
            Repair(job, pass);
        }
    }

    /// <summary>Returns false if the move has no drain, or if that knows the result already.</summary>
    private bool TryTellDrain(Move move, OperationReason? failure, OperationPass pass)
    {
        if (!move.IsDrain || pass.State.Drains.GetValueOrDefault(move.From) is not { Failure: null } drain)
        {
            return false;
        }

        if (failure is not null)
        {
            pass.Add(cancel => HaltAsync(move.From, drain, failure, cancel));
            return true;
        }

        var step = OperationStep.Of(move);
        if (drain.Moved?.LastOrDefault()?.Key == step.Key)
        {
            return false;
        }

        pass.Add(cancel => registry.ChangeDrainAsync(move.From, drain, drain with { Moved = [.. drain.Moved ?? [], step] }, cancel));
        return true;
    }

    /// <summary>Returns false if the move has no rebalance, or if that knows the result already.</summary>
    private bool TryTellRebalance(Move move, OperationReason? failure, OperationPass pass)
    {
        if (pass.Index.Snapshot.Operations.GetValueOrDefault(move.Operation ?? "") is not { IsOpen: true } rebalance)
        {
            return false;
        }

        var step = OperationStep.Of(move);
        if (failure is null && pass.State.Jobs.GetValueOrDefault(step.Unit)?.TargetMachine == move.From)
        {
            failure = MoveStatus.Returned(move);
        }

        if (failure is null && rebalance.Finished.LastOrDefault()?.Key == step.Key)
        {
            return false;
        }

        var next = failure is null
            ? rebalance with { Finished = rebalance.Finished.Add(step) }
            : rebalance.Halt(failure with { Machine = move.To });
        pass.Add(cancel => registry.ChangeOperationAsync(next, cancel));
        return true;
    }

    private void Repair(Job job, OperationPass pass)
    {
        if (pass.Measure($"repair {job.Name}", job.TargetMachine!) < Repairs.PauseOf(job))
        {
            pass.IsBusy = true;
            return;
        }

        if (Readiness.IsHealthy(pass.State, job) || Repairs.Plan(pass.State, job).Move is not { } move)
        {
            return;
        }

        pass.Add(async cancel =>
        {
            await registry.NoteRepairAsync(job.Name, Repairs.RecordOf(job), cancel);
            return await registry.ChangeMoveAsync(null, move, cancel);
        });
    }

    private async Task<ulong> HaltAsync(string machineId, Drain drain, OperationReason reason, CancellationToken cancel)
    {
        ulong index = await registry.ChangeDrainAsync(machineId, drain, drain with { Failure = reason.Text, Code = reason.Code }, cancel);
        if (index > 0)
        {
            log.DrainHalted(machineId, reason.Text);
        }

        return index;
    }
}
