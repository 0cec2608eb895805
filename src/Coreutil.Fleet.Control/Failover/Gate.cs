using System.Net;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Failover;

/// <summary>
/// The rules that a reboot, a rolling setup and a removal share. A machine goes down only with the turn, while the others keep the
/// <see cref="Quorum"/>, and after the cluster has recovered from the machine before it.
/// </summary>
public sealed class Gate(RegistrySnapshot snapshot, EtcdHealth etcd, GateState stored)
{
    private readonly ClusterState _state = ClusterState.Of(snapshot);

    public Quorum Quorum { get; } = new(snapshot, etcd);

    /// <summary>The machines whose baselines are stored.</summary>
    public IEnumerable<string> TakenDown => stored.Baselines.Keys;

    /// <summary>Those of them from which the cluster has recovered.</summary>
    public IEnumerable<string> Recovered => TakenDown.Where(id => FindMissing(id, stored.Baselines[id]) is null);

    /// <summary>Names the command that this holder must wait for, or returns null.</summary>
    public string? FindOtherHolder(string holder)
    {
        // A reboot counts from its request on, also before the engine has taken the turn for it.
        if (holder != GateState.Reboot && snapshot.LastReboot is { IsOpen: true })
        {
            return $"{GateState.Reboot}, which 'fleetctl reboot --abort' ends";
        }

        if (stored.Holder is not { } other || other == holder)
        {
            return null;
        }

        // A setup has its bare address as its name.
        return IPAddress.TryParse(other, out _) ? $"the setup of {other}" : other;
    }

    /// <summary>Names another machine that has got the order to reboot and is not back, or returns null.</summary>
    public string? FindAbsence(string machineId) =>
        _state.Drains.FirstOrDefault(one => one.Key != machineId && one.Value.IsRebooting).Key is { } away
            ? $"{DataTexts.Label(away, _state)} is not back from its reboot: bring it back, or remove it"
            : null;

    /// <summary>Names what is still missing after another machine was taken down, or returns null.</summary>
    /// <param name="machineId">Its own outage does not hold a machine back, because the next attempt may be the repair.</param>
    public string? FindOutage(string? machineId)
    {
        foreach (var (id, baseline) in stored.Baselines.Where(one => one.Key != machineId))
        {
            if (FindMissing(id, baseline) is { } missing)
            {
                string cause = $"{baseline.Cause}".ToLowerInvariant();
                return $"the cluster has not recovered from the {cause} of {DataTexts.Label(id, _state)}: {missing}";
            }
        }

        return null;
    }

    /// <summary>Returns what is healthy now, together with what an earlier attempt for this machine has not got back.</summary>
    public Baseline Measure(string machineId, DowntimeCause cause)
    {
        var present = new RecoveryRule(machineId, snapshot, _state, etcd).Measure(cause);
        return BaselineOf(machineId) is { } earlier ? present.With(earlier) : present;
    }

    public Baseline? BaselineOf(string machineId) => stored.Baselines.GetValueOrDefault(machineId);

    /// <inheritdoc cref="RecoveryRule.FindMissing"/>
    public string? FindMissing(string machineId, Baseline baseline) =>
        new RecoveryRule(machineId, snapshot, _state, etcd).FindMissing(baseline);
}
