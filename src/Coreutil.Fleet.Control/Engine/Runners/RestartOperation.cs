using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>
/// Restarts instances one after the other. Each one gets a <see cref="Restart"/> with the ID of the operation. That record shows that the
/// instance has had its turn, so no engine restarts it twice.
/// </summary>
internal sealed class RestartOperation(Operation operation, RegistrySnapshot snapshot, ClusterState state)
{
    private readonly OperationRequest _request = operation.Request;
    private readonly RestartSurge _surge = new(operation, state);

    /// <summary>Returns a stop and a start for each instance, beginning with those that are unavailable.</summary>
    public static (ImmutableArray<OperationStep> Steps, string? Refusal) Plan(OperationRequest request, ClusterState state)
    {
        if (!request.OnlyServices && Array.Find(request.Units, name => !state.Jobs.ContainsKey(name)) is { } unknown)
        {
            return ([], $"Unit {unknown} not found");
        }

        var down = new StopRule(state).AllUnavailable.ToLookup(one => one.Instance.Unit, one => one.Instance.Machine);
        var board = new Board(state);
        var steps = ImmutableArray.CreateBuilder<OperationStep>();
        foreach (string name in request.Units.Distinct().OrderBy(name => !down.Contains(name)))
        {
            if (FindSkip(request, name, state) is { } skip)
            {
                steps.Add(skip);
                continue;
            }

            var job = state.Jobs[name];
            if (job is { IsGlobal: true, TargetState: not TargetState.Launched })
            {
                return ([], $"{name} is global and not launched: start it");
            }

            string?[] machines = job.IsGlobal ? [.. board.MachinesOf(job).OrderBy(id => !down[name].Contains(id))] : [null];
            steps.AddRange(machines.SelectMany(id => ActionsOf(job, id, state).Select(action => new OperationStep(action, [name], id))));
        }

        return (steps.ToImmutable(), null);
    }

    public OperationAction Next()
    {
        if (operation.Pending is not [var step, ..])
        {
            var lack = Primaries.FindMissing(state, _request.Units).FirstOrDefault();
            return lack is null ? _surge.Finish() : new OperationAction.Wait(lack, _request.Limits.Timeout);
        }

        if (step.Action == StepAction.Skip)
        {
            return FinishStep(machineId: null);
        }

        if (snapshot.Restarts.Values.FirstOrDefault(restart => IsAwaited(restart, operation)) is { } own)
        {
            return Follow(step, own);
        }

        // A deployment or a user may have changed the unit while the earlier ones had their turns.
        if (FindSkip(_request, step.Unit, state) is { } skip)
        {
            var others = operation.Pending.RemoveAll(other => other.Unit == step.Unit);
            return new OperationAction.Advance(operation with { Pending = [skip, .. others] });
        }

        if (!state.Jobs.TryGetValue(step.Unit, out var job))
        {
            return Halt(ReasonCode.Conflict, $"somebody has destroyed {step.Unit} before it was launched");
        }

        if (step.Action == StepAction.Launch)
        {
            return Launch(job);
        }

        if (step.Action == StepAction.Stop && IsPrimary(step) && operation.Pending.Any(other => IsOfStandby(other, job)))
        {
            return new OperationAction.Advance(operation with { Pending = [.. operation.Pending.OrderBy(IsPrimary)] });
        }

        return job.TargetState == TargetState.Launched
            ? Begin(step, job)
            : Halt(ReasonCode.Conflict, $"somebody has stopped {job.Name} before its restart");
    }

    /// <summary>The restart of a whole application runs no command again, and starts no unit that a user has stopped.</summary>
    private static OperationStep? FindSkip(OperationRequest request, string unit, ClusterState state)
    {
        bool isService = state.Jobs.GetValueOrDefault(unit) is { TargetState: TargetState.Launched, Requirements.IsOneTime: false };
        return request.OnlyServices && !isService ? OperationStep.Skip(unit, "it is no longer a launched service") : null;
    }

    private static string[] ActionsOf(Job job, string? machineId, ClusterState state)
    {
        if (job.TargetState == TargetState.Inactive)
        {
            return [StepAction.Skip];
        }

        if (job.TargetState == TargetState.Loaded)
        {
            return [StepAction.Launch, StepAction.Start];
        }

        // A unit that its machine has not loaded yet starts by itself, and a stop would interrupt that first run.
        bool hasBegun = job.OnlyRun is not null || state.StateOf(job, machineId ?? job.TargetMachine) is not null;
        return hasBegun ? [StepAction.Stop, StepAction.Start] : [StepAction.Start];
    }

    /// <summary>True if the restart belongs to the present step of the operation.</summary>
    private static bool IsAwaited(Restart restart, Operation? by) =>
        by is { IsOpen: true, Pending: [var step, ..] }
        && (restart.Id, restart.Unit, restart.Machine) == (by.Id, step.Unit, step.Machine ?? restart.Machine);

    private bool IsPrimary(OperationStep step) => Primaries.Is(state, new(step.Unit, step.Machine));

    private bool IsOfStandby(OperationStep step, Job primary) => Instance.ServiceOf(step.Unit) == primary.Service && !IsPrimary(step);

    private OperationAction Follow(OperationStep step, Restart restart)
    {
        bool isStop = step.Action == StepAction.Stop;
        if (isStop ? restart.Stopped is not null : restart.Stage == RestartStage.Done)
        {
            return FinishStep(restart.Machine);
        }

        if (!restart.IsUnderWay)
        {
            return OperationStages.Halt(operation, restart.Error ?? OperationReason.Of(code: null, $"{restart.Reason}"));
        }

        if (isStop)
        {
            return new OperationAction.Wait(new(ReasonCode.NotStopped, $"{step.Unit} is still stopping"));
        }

        string trouble = RestartStages.FindTrouble(restart, state) ?? $"{step.Unit} has not stayed healthy yet";
        return new OperationAction.Wait(new(ReasonCode.NotHealthy, trouble));
    }

    private OperationAction Launch(Job job)
    {
        if (job.TargetState != TargetState.Loaded)
        {
            return FinishStep(job.TargetMachine);
        }

        // An agent that has not seen the stop yet would see no change at all.
        if (snapshot.CurrentStateOf(job) == TargetState.Launched)
        {
            return Wait(ReasonCode.NotStopped, $"{job.Name} is still stopping");
        }

        return new OperationAction.Relaunch(job, operation.FinishFirst(job.TargetMachine));
    }

    private OperationAction Begin(OperationStep step, Job job)
    {
        if ((step.Machine ?? job.TargetMachine) is not { } machineId)
        {
            string text = $"{job.Name} has no machine: see {Hint.Of("why", job.Name)}";
            return Schedule.HasNoPlace(job, state, new(state)) ? Halt(ReasonCode.NoMachine, text) : Wait(ReasonCode.NoMachine, text);
        }

        // A job needs its files although it has had its run, because the restart forgets that run.
        var preparation = PreparationRule.Of(job with { Runs = RunRecord.Empty }, machineId, state, "restart", operation.Id);
        var action = preparation is not null && PreparationRule.FindMissing([preparation], state) is { } missing
            ? new OperationAction.Wait(missing.Reason, missing.IsFinal ? TimeSpan.Zero : _request.Limits.Timeout)
            : BeginOn(machineId, step, job);
        return action with { Preparation = preparation };
    }

    private OperationAction BeginOn(string machineId, OperationStep step, Job job)
    {
        var present = snapshot.Restarts.GetValueOrDefault(Restart.NameOf(job.Name, machineId));
        if (present is not null && IsOccupied(present))
        {
            return HoldBack(job, "somebody else is restarting it");
        }

        var restart = new Restart(operation.Id, job.Name, machineId, _request.Limits, RestartStage.Starting, [job.Name], Healthy: [])
        {
            Wait = _request.Wait,
        };
        if (step.Action == StepAction.Stop)
        {
            restart = RestartStages.Next(restart with { Stage = RestartStage.Proposed }, state, default);
        }
        else if (state.StateOf(job, machineId) is null)
        {
            return Wait(ReasonCode.NotHealthy, $"{job.Name} {Readiness.FindTrouble(state, job, machineId)}");
        }

        if (restart.Stage == RestartStage.Refused)
        {
            return HoldBack(job, restart.Reason);
        }

        var surge = restart.Stage == RestartStage.Stopping ? _surge.Before(step, job) : null;
        return surge ?? new OperationAction.BeginRestart(present, restart);
    }

    /// <summary>A record stays until its unit has stopped, and while another operation waits for its result.</summary>
    private bool IsOccupied(Restart present) =>
        present.Stage is RestartStage.Proposed or RestartStage.Stopping
        || IsAwaited(present, snapshot.Operations.GetValueOrDefault(present.Id));

    private OperationAction.Wait HoldBack(Job job, string? reason) => new(
        new(ReasonCode.StopRefused, $"{job.Name} may not stop: {reason}", job.Name),
        _request.IsImmediate ? TimeSpan.Zero : _request.Limits.Timeout);

    private OperationAction.Advance FinishStep(string? machineId) => new(operation.FinishFirst(machineId));

    private OperationAction.Wait Wait(string code, string text) => new(new(code, text), _request.Limits.Timeout);

    private OperationAction Halt(string code, string text) => OperationStages.Halt(operation, new(code, text));
}
