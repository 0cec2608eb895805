using Coreutil.Core.Go;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Carries out the decisions for deployments, moves, drains, restarts and repairs, and measures their waiting times. Only the leading
/// engine calls it. A call ends with its first change of an operation, because <see cref="StopRule"/> must see that claim before it allows
/// another one.
/// </summary>
internal sealed class OperationRunner(IRegistry registry, TimeProvider time, ILogger log)
{
    private const int Writers = 16;

    private readonly Steadiness _steadiness = new(time);

    /// <summary>True if an operation waits for time to pass.</summary>
    public bool IsBusy { get; private set; }

    /// <summary>Returns the index of the write that the next call's state must contain, or 0.</summary>
    /// <param name="sight">Changes when this engine may have missed events. All waiting times then begin again.</param>
    public async Task<ulong> RunAsync(ClusterState state, RegistryIndex index, object sight, CancellationToken cancel)
    {
        var (next, held) = Drains.Next(state);
        IsBusy = state.Deployment is not null || state.Move is not null || !state.Restarts.IsEmpty || !held.IsEmpty;
        var troubled = index.Troubled.Select(state.Jobs.GetValueOrDefault).OfType<Job>();
        Job[] failing = [.. troubled.Where(job => Repairs.KeepsFailing(state, job))];
        _steadiness.BeginPass(sight);

        // All decisions come before the first write, so that each waiting time is measured in each pass.
        Func<Task<ulong>>?[] writes =
        [
            Surge.RemoveLeftover(state, index.Extras) is { } leftover ? () => ChangeExtraAsync(leftover, cancel) : null,
            state.Deployment is { } deployment ? Deploy(deployment, state, cancel) : null,
            state.Move is { } move ? ContinueMove(move, state, cancel) : null,
            .. state.Restarts.Select(restart => ContinueRestart(restart, state, cancel)),
            .. held.Select(drain => HaltIfLate(drain.Key, drain.Value, state, cancel)),
            next is null ? null : () => registry.ChangeMoveAsync(null, next, cancel),
            .. failing.Select(job => Repair(job, state, cancel)),
        ];
        foreach (var write in writes.OfType<Func<Task<ulong>>>())
        {
            if (await write() is > 0 and var written)
            {
                return written;
            }
        }

        return 0;
    }

    private Func<Task<ulong>>? Deploy(Deployment deployment, ClusterState state, CancellationToken cancel)
    {
        var action = new Rollout(deployment, state).Next();
        var timeout = deployment.Plan.Pace.Timeout;
        bool isWaitingForMove = action is RolloutAction.WaitForMove;
        var inStage = _steadiness.Measure("progress", (deployment.Number, deployment.Progress, isWaitingForMove));
        bool isLate = inStage >= timeout && !isWaitingForMove;
        var steady = _steadiness.Measure("action", (deployment.Number, action));
        return action switch
        {
            RolloutAction.Advance advance when steady >= advance.After => () => AdvanceAsync(deployment, advance.Progress, cancel),
            RolloutAction.Wait wait when isLate => Fail($"{wait.Reason} (after {GoDuration.Format(timeout)})"),
            RolloutAction.Change stuck when isLate => Fail($"{stuck.Units[0].Unit} cannot be written to the registry"),
            RolloutAction.Change change => () => ChangeVersionsAsync(change, cancel),
            RolloutAction.ChangeExtra stuck when steady >= timeout => Fail($"{stuck.Unit} cannot be written to the registry"),
            RolloutAction.ChangeExtra change => () => ChangeExtraAsync(change, cancel),
            RolloutAction.Replan replan => () => registry.ReplanDeploymentAsync(deployment, replan.Steps, cancel),
            _ => null,
        };

        Func<Task<ulong>> Fail(string reason) => () => AdvanceAsync(deployment, deployment.Progress.Fail(reason), cancel);
    }

    private async Task<ulong> AdvanceAsync(Deployment deployment, DeployProgress next, CancellationToken cancel)
    {
        if (next.IsOver && deployment.Plan.Secret is { } secret)
        {
            // This comes first, because no engine looks at a deployment that is over. After an abort in between, it is written again.
            await registry.SetCurrentSecretAsync(next.Phase == DeployPhase.Done ? secret.To : secret.From, cancel);
        }

        ulong index = await registry.AdvanceDeploymentAsync(deployment, next, cancel);
        if (index > 0 && next.Phase != deployment.Progress.Phase)
        {
            log.DeploymentChanged(deployment.Number, next.Phase, next.Failure ?? "all units are healthy");
        }

        return index;
    }

    /// <summary>Returns 0, because the batch has claimed these units already.</summary>
    private async Task<ulong> ChangeVersionsAsync(RolloutAction.Change change, CancellationToken cancel)
    {
        await Waiting.EachAsync(
            change.Units, Writers, unit => registry.ChangeVersionAsync(unit.Unit, unit.Present, unit.Next, unit.FirstTarget, cancel));
        return 0;
    }

    private Task<ulong> ChangeExtraAsync(RolloutAction.ChangeExtra change, CancellationToken cancel) =>
        registry.ChangeExtraAsync(change.Unit, change.Present, change.Next, cancel);

    private Func<Task<ulong>>? ContinueMove(Move move, ClusterState state, CancellationToken cancel)
    {
        var stage = (string.Join(' ', move.Units), move.From, move.To, move.HasLeft, move.IsProposed);
        var next = MoveStages.Next(move, state, Measure("move", stage, isHealthy: MoveStages.WhyOpen(move, state) is null));
        if (ReferenceEquals(next, move))
        {
            return null;
        }

        // The drain is halted before its move fails, because it would otherwise try the same move for ever.
        bool failsDrain = move is { IsDrain: true, Failure: null } && next?.Failure is not null;
        if (failsDrain && state.Drains.GetValueOrDefault(move.From) is { Failure: null } drain)
        {
            return () => HaltAsync(move.From, drain, next!.Failure!, cancel);
        }

        return () => registry.ChangeMoveAsync(move, next, cancel);
    }

    private Func<Task<ulong>>? ContinueRestart(Restart restart, ClusterState state, CancellationToken cancel)
    {
        bool isHealthy = RestartStages.FindTrouble(restart, state) is null;
        var next = RestartStages.Next(restart, state, Measure($"restart {restart.Name}", (restart.Id, restart.Stage), isHealthy));
        return ReferenceEquals(next, restart) ? null : ChangeAsync;

        async Task<ulong> ChangeAsync()
        {
            // A job runs again only because its run is removed here, while it is stopped.
            if (next.Stage == RestartStage.Starting && state.Jobs[restart.Unit] is { OnlyRun: { } run })
            {
                await registry.ChangeRunsAsync(restart.Unit, found => found.Last?.IsSame(run) == true ? RunRecord.Empty : found, cancel);
            }

            return await registry.ChangeRestartAsync(restart, next, cancel);
        }
    }

    private Func<Task<ulong>>? Repair(Job job, ClusterState state, CancellationToken cancel)
    {
        if (_steadiness.Measure($"repair {job.Name}", job.TargetMachine!) < Repairs.PauseOf(job))
        {
            IsBusy = true;
            return null;
        }

        if (Readiness.IsHealthy(state, job) || Repairs.Plan(state, job).Move is not { } move)
        {
            return null;
        }

        return async () =>
        {
            await registry.NoteRepairAsync(job.Name, Repairs.RecordOf(job), cancel);
            return await registry.ChangeMoveAsync(null, move, cancel);
        };
    }

    private Func<Task<ulong>>? HaltIfLate(string machineId, string reason, ClusterState state, CancellationToken cancel)
    {
        var drain = state.Drains[machineId];
        var timeout = drain.Limits.Timeout;
        bool isLate = _steadiness.Measure($"drain {machineId}", drain) >= timeout;
        return isLate ? () => HaltAsync(machineId, drain, $"{reason} (after {GoDuration.Format(timeout)})", cancel) : null;
    }

    private async Task<ulong> HaltAsync(string machineId, Drain drain, string reason, CancellationToken cancel)
    {
        ulong index = await registry.HaltDrainAsync(machineId, drain, reason, cancel);
        if (index > 0)
        {
            log.DrainHalted(machineId, reason);
        }

        return index;
    }

    private StageTimes Measure(string operation, object stage, bool isHealthy)
    {
        var steady = _steadiness.Measure($"health of {operation}", (stage, isHealthy));
        return new(_steadiness.Measure(operation, stage), isHealthy ? steady : TimeSpan.Zero);
    }
}
