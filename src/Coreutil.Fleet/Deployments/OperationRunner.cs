using Coreutil.Core.Go;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Deployments;

/// <summary>Carries out the decisions of <see cref="Rollout"/> and <see cref="Moves"/>, and measures their waiting times. Only the leading engine calls it.</summary>
internal sealed class OperationRunner(IRegistry registry, TimeProvider time, ILogger log)
{
    private const int Writers = 16;

    private readonly Steadiness _progress = new(time);
    private readonly Steadiness _action = new(time);
    private readonly Steadiness _move = new(time);

    /// <summary>True if an operation waits for time to pass.</summary>
    public bool IsBusy { get; private set; }

    /// <param name="state">The cluster.</param>
    /// <param name="sight">Changes when this engine may have missed events. All waiting times then begin again.</param>
    /// <param name="cancel">Cancels the writes.</param>
    public async Task RunAsync(ClusterState state, object sight, CancellationToken cancel)
    {
        IsBusy = state.Deployment is not null || state.Move is not null;
        if (state.Deployment is { } deployment)
        {
            await DeployAsync(deployment, new Rollout(deployment, state).Next(), sight, cancel);
        }

        bool isHealthy = state.Move is { } move && Moves.WhyOpen(move, state) is null;
        var next = Moves.Next(state, isSettled: _move.Measure((sight, isHealthy)) >= Readiness.Settling && isHealthy);
        if (!ReferenceEquals(next, state.Move))
        {
            await registry.ChangeMoveAsync(state.Move, next, cancel);
        }
    }

    private async Task DeployAsync(Deployment deployment, RolloutAction action, object sight, CancellationToken cancel)
    {
        var timeout = deployment.Plan.Pace.Timeout;
        bool isLate = _progress.Measure((sight, deployment.Number, deployment.Progress)) >= timeout;
        var steady = _action.Measure((sight, deployment.Number, action));
        if (action is RolloutAction.Change change)
        {
            await Waiting.EachAsync(change.Units, Writers, unit => registry.ChangeVersionAsync(unit.Unit, unit.Present, unit.Next, unit.FirstTarget, cancel));
        }

        var next = action switch
        {
            RolloutAction.Advance advance when steady >= advance.After => advance.Progress,
            RolloutAction.Wait wait when isLate => deployment.Progress.Fail($"{wait.Reason} (after {GoDuration.Format(timeout)})"),
            RolloutAction.Change stuck when isLate => deployment.Progress.Fail($"{stuck.Units[0].Unit} cannot be written to the registry"),
            _ => null,
        };
        if (next is not null && await registry.AdvanceDeploymentAsync(deployment, next, cancel) && next.Phase != deployment.Progress.Phase)
        {
            log.DeploymentChanged(deployment.Number, next.Phase, next.Failure ?? "all units are healthy");
        }
    }

    /// <summary>Measures how long a value has stayed the same.</summary>
    private sealed class Steadiness(TimeProvider time)
    {
        private object? _value;
        private long _since;

        public TimeSpan Measure(object value)
        {
            if (!value.Equals(_value))
            {
                (_value, _since) = (value, time.GetTimestamp());
            }

            return time.GetElapsedTime(_since);
        }
    }
}
