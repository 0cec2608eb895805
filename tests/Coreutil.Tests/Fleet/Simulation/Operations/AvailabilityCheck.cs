using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>
/// Checks that no voluntary stop takes a service below its allowed number of healthy instances. An instance that an operation has stopped
/// counts at once. One that went down by itself counts only if that was before the horizon, because no engine can know it sooner.
/// </summary>
internal sealed class AvailabilityCheck(SimulatedCluster cluster, Instances instances, Outages outages)
{
    private readonly Dictionary<int, TimeSpan> _allowedUntil = [];
    private TimeSpan _restoringUntil = TimeSpan.MinValue;
    private RegistrySnapshot _registry = RegistrySnapshot.Empty;

    /// <summary>Notes until when each operation was under way, because its stops may come later.</summary>
    public void Update()
    {
        foreach (var registry in (RegistrySnapshot[])[_registry, cluster.Registry])
        {
            _allowedUntil[OpenOperations.LimitOf(registry)] = cluster.Now;
            if (OpenOperations.DeploymentOf(registry)?.Progress.Phase == OperationPhase.Restoring)
            {
                _restoringUntil = cluster.Now;
            }
        }

        _registry = cluster.Registry;
    }

    /// <summary>Judges the stop of an instance that has been healthy since the horizon.</summary>
    public void OnStop(InstanceRecord stopped, TimeSpan horizon)
    {
        InstanceRecord[] others = [.. instances.Of(stopped.Service).Where(other => other != stopped)];
        bool mayIgnoreHomeless = _restoringUntil >= horizon && others.Any(other => !other.IsDownSince(horizon));
        InstanceRecord[] down =
        [
            .. others.Where(other => other.IsStopped || other.IsDownSince(horizon))
                .Where(other => !mayIgnoreHomeless || other.HomelessUntil < horizon),
        ];
        int allowed = _allowedUntil.Where(limit => limit.Value >= horizon).Select(limit => limit.Key).Append(1).Max();
        if (down.Length >= allowed)
        {
            string names = string.Join(", ", down.Select(other => $"{other} ({(other.IsStopped ? "stopped" : "down")})"));
            cluster.Fail("available", $"the healthy {stopped} is stopped beside {names}, and {allowed} may be down");
        }
    }

    /// <summary>Judges an instance that a scale to more than 0 destroys.</summary>
    public void OnScaledAway(InstanceRecord destroyed)
    {
        var horizon = outages.HorizonOf(machineId: null);
        var unhealthy = instances.Of(destroyed.Service).FirstOrDefault(other => other.IsDownSince(horizon));
        if (destroyed.IsHealthySince(horizon) && unhealthy is not null)
        {
            cluster.Fail("scale", $"the healthy {destroyed} is destroyed while the unhealthy {unhealthy} stays");
        }
    }
}
