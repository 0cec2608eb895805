using System.Collections.Immutable;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine;

/// <summary>
/// Decides which absent machines may still run their fenced units. A machine stops them when its object expires, and has published how
/// long that takes. While etcd has no quorum, the machine puts the stop off, as if its heartbeats succeeded. So after each outage, and
/// after any time for which this engine cannot rule one out, a machine first gets another <c>agent_ttl</c>.
/// </summary>
internal sealed class FenceWaits(EngineSettings settings)
{
    private readonly Dictionary<string, TimeSpan> _missingSince = new(StringComparer.Ordinal);
    private TimeSpan? _lastAsked;
    private TimeSpan _steadySince;
    private int _reading = -1;

    /// <summary>Reports a request that a quorum has answered. An engine also makes such requests while it waits for the lease.</summary>
    public void OnQuorum(TimeSpan askedAt, TimeSpan now)
    {
        if (_lastAsked is not { } last || now - last >= settings.NoticedOutage)
        {
            _steadySince = now;
        }

        _lastAsked = askedAt;
    }

    /// <summary>Returns <see cref="ClusterState.Fencing"/>.</summary>
    /// <param name="reading">A number that changes when this engine may have missed the return of a machine.</param>
    public ImmutableHashSet<string> Judge(RegistryIndex registry, int reading, TimeSpan now)
    {
        foreach (string id in _missingSince.Keys.Where(id => reading != _reading || !registry.Absent.Contains(id)).ToArray())
        {
            _missingSince.Remove(id);
        }

        _reading = reading;
        foreach (string id in registry.Absent)
        {
            _missingSince.TryAdd(id, now);
        }

        return [.. registry.Absent.Where(id => MayStillRun(id, registry, now))];
    }

    private bool MayStillRun(string machineId, RegistryIndex registry, TimeSpan now)
    {
        var snapshot = registry.Snapshot;
        var absent = snapshot.Absent.GetValueOrDefault(machineId);
        var longest = registry.StatesOn(machineId).Max(unit => snapshot.StatesByUnit[unit][machineId].FenceWait);
        if (longest is not { } wait || absent is { IsGone: true })
        {
            return false;
        }

        bool hasEndedFleetd = absent?.Hold >= Holds.Absence;
        return hasEndedFleetd || now < _missingSince[machineId] + wait || now < _steadySince + settings.AgentTtl + wait;
    }
}
