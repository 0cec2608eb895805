using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>
/// Writes the decisions of <see cref="MoveStages"/>, <see cref="Drains"/> and <see cref="Repairs"/>. A drain or a rebalance learns the
/// result of its move before the move changes, so no engine can lose that result or try the same move for ever.
/// </summary>
internal sealed class MoveRunner(IRegistry registry, TimeProvider time, ILogger log)
{
    public void Continue(OperationPass pass)
    {
        var state = pass.State;
        if (state.Move is not { } move)
        {
            return;
        }

        pass.IsBusy = true;
        bool isAborted = move.Operation is { } id && pass.Index.Snapshot.Operations.GetValueOrDefault(id) is not { IsOpen: true };
        if (move.IsProposed && isAborted)
        {
            pass.Add(cancel => registry.ChangeMoveAsync(move, null, cancel));
            return;
        }

        pass.Preparations.AddRange(MoveAdmission.PreparationsOf(move, state));
        var stage = (string.Join(' ', move.Units), move.From, move.To, move.HasLeft, move.IsProposed, move.Attempt);
        var next = MoveStages.Next(move, state, pass.MeasureStage("move", stage, isHealthy: MoveStages.WhyOpen(move, state) is null));
        if (ReferenceEquals(next, move))
        {
            if (MoveSurge.FindUncreated(move, state) is { } file)
            {
                pass.Add(cancel => registry.ChangeFileAsync(move.Extra!, present: null, file, cancel));
            }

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
            pass.Add(cancel => BeginAsync(next, state, cancel));
        }

        var troubled = pass.Index.Troubled.Union(state.SupplyNotes.Keys).Select(state.Jobs.GetValueOrDefault).OfType<Job>();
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

        var step = move.AsStep();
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

        var step = move.AsStep();
        if (failure is null && pass.State.Jobs.GetValueOrDefault(step.Unit)?.TargetMachine == move.From)
        {
            failure = MoveStages.Returned(move);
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
        bool isMoving = pass.State.Move?.Units.Contains(job.Name) == true;
        if (pass.Measure($"repair {job.Name}", (job.TargetMachine, isMoving)) < Repairs.PauseOf(job))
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
            return await BeginAsync(move, pass.State, cancel);
        });
    }

    private Task<ulong> BeginAsync(Move planned, ClusterState state, CancellationToken cancel) =>
        registry.ChangeMoveAsync(null, MoveAdmission.Propose(planned, state, attempt: $"{time.GetUtcNow().UtcTicks}"), cancel);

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
