using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Checks the <c>Announce=</c> keys as a load balancer would experience them.</summary>
internal sealed class AnnouncementCheck(SimulatedCluster cluster, Outages outages)
{
    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(30);

    /// <summary>The clock of a machine may run this much too fast.</summary>
    private const double Drift = 0.01;

    private readonly Dictionary<string, Copy> _announced = new(StringComparer.Ordinal);
    private readonly Dictionary<Copy, TimeSpan> _withdrawn = [];
    private Dictionary<Copy, TimeSpan> _staleSince = [];
    private Dictionary<Copy, TimeSpan> _missingSince = [];

    public void OnEvent(KeyEvent happened)
    {
        if (!happened.Node.Key.StartsWith(ServiceDesign.Keys, StringComparison.Ordinal))
        {
            return;
        }

        var named = happened.IsRemoval ? null : Read(happened.Node.Value!);
        if (_announced.Remove(happened.Node.Key, out var before) && before != named)
        {
            _withdrawn[before] = cluster.Now;
            bool isRightful = cluster.Registry.Jobs.GetValueOrDefault(before.Unit)?.TargetMachine == before.MachineId;
            if (named is not null && isRightful && IsHealthy(before) && outages.HasWorkedSince(before.MachineId, cluster.Now))
            {
                cluster.Fail("taken", $"{named.MachineId} takes the key of the healthy {before}");
            }
        }

        if (named is not null)
        {
            _announced[happened.Node.Key] = named;
        }
    }

    /// <summary>Judges the voluntary stop of a copy that has been healthy since the horizon.</summary>
    public void OnStop(SimulatedMachine machine, SimulatedUnit unit, TimeSpan horizon)
    {
        var copy = new Copy(unit.Name, machine.Id);
        if (unit.Service.Key is null || !outages.HasWorkedSince(machine.Id, horizon))
        {
            return;
        }

        if (_announced.ContainsValue(copy))
        {
            cluster.Fail("withdrawn", $"{copy} is stopped while it is announced");
        }
        else if (_withdrawn.TryGetValue(copy, out var since) && cluster.Now - since < unit.Service.Delay * (1 - Drift))
        {
            cluster.Fail("withdrawn", $"{copy} is stopped {(cluster.Now - since).TotalSeconds:F1} s after the removal of its key");
        }
    }

    /// <summary>Looks for keys without a healthy copy, and for healthy copies without a key.</summary>
    public void Patrol()
    {
        _staleSince = _announced.Values.Where(copy => !IsHealthy(copy))
            .ToDictionary(copy => copy, copy => _staleSince.GetValueOrDefault(copy, cluster.Now));
        foreach (var (copy, since) in _staleSince)
        {
            var patience = outages.HasWorkedSince(copy.MachineId, since - _ttl) ? Outages.Lag : Outages.Lag + _ttl;
            if (cluster.Now - since > patience)
            {
                cluster.Fail("stale", $"{copy} is announced, but has not been healthy for {patience.TotalSeconds} s");
            }
        }

        _missingSince = FindUnannounced().ToDictionary(copy => copy, copy => _missingSince.GetValueOrDefault(copy, cluster.Now));
        foreach (var (copy, _) in _missingSince.Where(missing => cluster.Now - missing.Value > _ttl))
        {
            cluster.Fail("announced", $"the healthy {copy} has had no key for {_ttl.TotalSeconds} s");
        }
    }

    private IEnumerable<Copy> FindUnannounced() =>
        from machine in cluster.Machines
        where outages.HasWorkedSince(machine.Id, cluster.Now)
        from unit in machine.Host.Units
        where unit.Service.Key is not null && Instances.IsHealthy(machine.Host, unit)
        let copy = new Copy(unit.Name, machine.Id)
        where !_announced.ContainsValue(copy)
        select copy;

    private bool IsHealthy(Copy copy)
    {
        var host = cluster.Machines.First(machine => machine.Id == copy.MachineId).Host;
        return Instances.IsHealthy(host, host.Find(copy.Unit));
    }

    private static Copy? Read(string value)
    {
        using var json = JsonDocument.Parse(value);
        return new(json.RootElement.GetProperty("unit").GetString()!, json.RootElement.GetProperty("machine").GetString()!);
    }

    private sealed record Copy(string Unit, string MachineId)
    {
        public override string ToString() => $"{Unit} on {MachineId}";
    }
}
