using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Failover;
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
    private readonly Steadiness _recoveries = new(time);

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

    /// <summary>Deletes the baselines of ended commands a minute after the recovery, so that no later fault is blamed on them.</summary>
    public async Task ForgetRecoveredAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (snapshot.Baselines.IsEmpty || snapshot.LastReboot is { IsOpen: true } || etcd?.Peek() is not { } members)
        {
            return;
        }

        var stored = await registry.Gate.ReadAsync(cancel);
        _recoveries.BeginPass(sight: stored.LastWrite);
        if (stored.Holder is not null)
        {
            return;
        }

        // A worker holds no turn, so its setup may be yet to restart anything. A machine with an order may still go down too.
        var recovered = new Gate(snapshot, members, stored).Recovered.Where(id => !IsRebooting(id));
        string[] settled = [.. recovered.Where(id => _recoveries.Measure(id, value: true) >= GateStore.TurnTtl)];
        await registry.Gate.ForgetAsync(settled, cancel);

        bool IsRebooting(string id) => snapshot.Drains.GetValueOrDefault(id)?.Reboot is not null;
    }
}
