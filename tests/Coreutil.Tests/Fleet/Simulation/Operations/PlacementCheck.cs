using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Checks that no unit runs twice, and that a sticky unit keeps its machine.</summary>
internal sealed class PlacementCheck(SimulatedCluster cluster)
{
    private readonly Dictionary<string, TimeSpan> _absentSince = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _homes = new(StringComparer.Ordinal);

    // Copies without a fence on a machine that was away for longer than its timeout. The engine may start another copy.
    private readonly HashSet<SimulatedUnit> _givenUp = [];

    public void Update()
    {
        var registry = cluster.Registry;
        ForgetHomes(registry);
        _givenUp.RemoveWhere(unit => !unit.HasProcess);
        var copies = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var machine in cluster.Machines)
        {
            bool isGivenUp = IsGivenUp(machine, registry);
            foreach (var unit in machine.Host.Units.Where(unit => unit.HasProcess && !unit.Contains("Global=true")))
            {
                if (isGivenUp && registry.StatesOf(unit.Name).All(state => state.MachineId != machine.Id || state.FenceWait is null))
                {
                    _givenUp.Add(unit);
                }

                if (!_givenUp.Contains(unit) && !copies.TryAdd(unit.Name, machine.Id))
                {
                    cluster.Fail("twice", $"{unit.Name} runs on {copies[unit.Name]} and {machine.Id}");
                }

                bool isPlacedHere = registry.Jobs.GetValueOrDefault(unit.Name)?.TargetMachine == machine.Id;
                bool isSticky = unit.Contains("Sticky=true");
                if (isPlacedHere && isSticky && !_homes.TryAdd(unit.Name, machine.Id) && _homes[unit.Name] != machine.Id)
                {
                    cluster.Fail("sticky", $"the sticky {unit.Name} of {_homes[unit.Name]} runs on {machine.Id}");
                }
            }
        }
    }

    /// <summary>A unit is free once it is destroyed, or has a file without <c>Sticky=</c> that no deployment can take back.</summary>
    private void ForgetHomes(RegistrySnapshot registry)
    {
        bool isFinal = OpenOperations.DeploymentOf(registry) is null;
        foreach (string name in _homes.Keys)
        {
            if (registry.Jobs.GetValueOrDefault(name) is not { } job || (isFinal && !job.Requirements.IsSticky))
            {
                _homes.Remove(name);
            }
        }
    }

    private bool IsGivenUp(SimulatedMachine machine, RegistrySnapshot registry)
    {
        if (registry.Machines.ContainsKey(machine.Id))
        {
            _absentSince.Remove(machine.Id);
            return false;
        }

        _absentSince.TryAdd(machine.Id, cluster.Now);
        var hold = registry.Absent.GetValueOrDefault(machine.Id)?.Hold ?? TimeSpan.Zero;
        return cluster.Now - _absentSince[machine.Id] >= hold * 0.99;
    }
}
