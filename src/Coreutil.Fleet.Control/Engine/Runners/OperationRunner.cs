using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Carries out all operations. Only the leading engine calls it.</summary>
internal sealed class OperationRunner(IRegistry registry, TimeProvider time, ILogger log, EtcdSurvey? etcd = null)
{
    private readonly Steadiness _timers = new(time);
    private readonly DeploymentRunner _deployments = new(registry, time, log);
    private readonly MoveRunner _moves = new(registry, time, log);
    private readonly StepRunner _steps = new(registry, etcd);
    private readonly BackupRunner _backups = new(registry, time);
    private readonly RebootTurn _turn = new(registry, time);

    /// <inheritdoc cref="OperationPass.IsBusy"/>
    public bool IsBusy { get; private set; }

    /// <inheritdoc cref="BackupRunner.IsDue"/>
    public bool IsDue => _backups.IsDue;

    /// <summary>Returns the index of the write that the next call's state must contain, or 0.</summary>
    /// <param name="sight">Changes when this engine may have missed events. All waiting times then begin again.</param>
    public async Task<ulong> RunAsync(ClusterState state, RegistryIndex index, object sight, CancellationToken cancel)
    {
        var gate = await _turn.KeepAsync(index.Snapshot, cancel);
        _timers.BeginPass(sight);
        var pass = new OperationPass(state, index, _timers);
        _deployments.Continue(pass);
        _moves.Continue(pass);
        _steps.Continue(pass, gate);
        _moves.BeginNext(pass);
        _backups.Continue(pass);
        IsBusy = pass.IsBusy;
        ImmutableArray<Preparation> needed = [.. pass.Preparations.DistinctBy(one => (one.Name, one.Machine))];
        if (!needed.ToHashSet().SetEquals(state.Preparations))
        {
            return await registry.SetPreparationsAsync(needed, cancel);
        }

        return await pass.WriteAsync(cancel);
    }
}
