using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>
/// Keeps a record of each wanted instance. The registry tells which instances the user wants. Their health comes only from the hosts.
/// </summary>
internal sealed class Instances(SimulatedCluster cluster)
{
    private readonly List<InstanceRecord> _all = [];
    private readonly Dictionary<string, TimeSpan> _lastAbsence = new(StringComparer.Ordinal);
    private readonly HashSet<InstanceRecord> _homeless = [];
    private RegistrySnapshot _registry = RegistrySnapshot.Empty;

    public IReadOnlyList<InstanceRecord> All => _all;

    /// <summary>A program that ends a moment after its start serves nobody.</summary>
    public static bool IsHealthy(SimulatedHost host, SimulatedUnit? unit) =>
        unit is { Phase: UnitPhase.Running } && !unit.ProgramIs("exits") && (unit.Service.Check is null || host.IsServing(unit));

    public IEnumerable<InstanceRecord> Of(string service) => _all.Where(instance => instance.Service == service);

    public InstanceRecord? Find(string unit, SimulatedMachine? machine) =>
        _all.Find(instance => instance.Name == unit && (instance.Machine is null || instance.Machine == machine));

    /// <summary>True if the machine was not registered at some moment from that time on. Its units may then belong elsewhere.</summary>
    public bool WasAbsent(SimulatedMachine machine, TimeSpan since) =>
        !_registry.Machines.ContainsKey(machine.Id) || _lastAbsence.GetValueOrDefault(machine.Id) >= since;

    public void Update()
    {
        foreach (var machine in cluster.Machines.Where(machine => !_registry.Machines.ContainsKey(machine.Id)))
        {
            _lastAbsence[machine.Id] = cluster.Now;
        }

        bool isNewRegistry = !ReferenceEquals(_registry, cluster.Registry);
        _registry = cluster.Registry;
        _all.RemoveAll(instance => !IsWanted(_registry.Jobs.GetValueOrDefault(instance.Name), instance.Machine));
        foreach (var job in _registry.Jobs.Values.Where(job => job is { TargetState: TargetState.Launched, Requirements.IsOneTime: false }))
        {
            SimulatedMachine?[] places = job.IsGlobal ? [.. cluster.Machines] : [null];
            foreach (var machine in places.Where(machine => Find(job.Name, machine) is null && IsWanted(job, machine)))
            {
                _all.Add(new(job, machine, cluster.Now));
            }
        }

        foreach (var instance in _all)
        {
            instance.Job = _registry.Jobs[instance.Name];
            instance.Observe([.. HealthyCopiesOf(instance).Select(unit => unit.Hash)], cluster.Now);
            UpdateHomeless(instance, isNewRegistry);
        }
    }

    public IEnumerable<SimulatedUnit> HealthyCopiesOf(InstanceRecord instance) =>
        from machine in cluster.Machines
        where instance.Machine is null || instance.Machine == machine
        let unit = machine.Host.Find(instance.Name)
        where IsHealthy(machine.Host, unit)
        select unit;

    /// <summary>
    /// A started unit is wanted until a user stops or destroys it, or a unit that it cannot do without. A global unit is wanted on each
    /// machine that takes orders. Nobody wants an extra instance.
    /// </summary>
    private bool IsWanted(Job? job, SimulatedMachine? machine) =>
        job is not null && !SurgeCheck.IsExtra(job.Unit.Text)
        && (job.TargetState == TargetState.Launched || !cluster.EverStopped.Contains(job.Name))
        && job.Requirements.Peers.All(_registry.Jobs.ContainsKey)
        && job.Requirements.Needs.All(name => IsWanted(_registry.Jobs.GetValueOrDefault(name), machine: null))
        && (machine is null || (machine.HasFleetd && _registry.Machines.ContainsKey(machine.Id)));

    private void UpdateHomeless(InstanceRecord instance, bool isNewRegistry)
    {
        if (_homeless.Contains(instance))
        {
            instance.HomelessUntil = cluster.Now;
        }

        if (isNewRegistry && !HasPlace(instance.Job))
        {
            _homeless.Add(instance);
            instance.HomelessUntil = cluster.Now;
        }
        else if (isNewRegistry)
        {
            _homeless.Remove(instance);
        }
    }

    /// <summary>A unit that must wait for an absent machine has no place either.</summary>
    private bool HasPlace(Job job)
    {
        if (job.IsGlobal)
        {
            return true;
        }

        if (job.TargetMachine is { } machineId)
        {
            return _registry.Machines.ContainsKey(machineId);
        }

        // A sidekick waits for its peer, and has a place if that one has. A killed scale can leave the peer inactive.
        return job.Requirements.Peers.IsEmpty
            ? PlacementReports.Of(_registry, job).Machines.Any(machine => machine.Obstacle is null)
            : job.Requirements.Peers.Select(name => _registry.Jobs[name])
                .All(peer => peer.TargetState != TargetState.Inactive && HasPlace(peer));
    }
}
