using System.Collections.Immutable;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Counts the instances of each service on the registered machines.</summary>
internal sealed class Spread
{
    private readonly ImmutableSortedDictionary<string, MachineState> _machines;

    // By service and machine. A machine without an instance has no entry.
    private readonly Dictionary<string, Dictionary<string, int>> _counts = new(StringComparer.Ordinal);

    public Spread(ImmutableSortedDictionary<string, MachineState> machines, Dictionary<string, UnitIndex> placed)
    {
        _machines = machines;
        foreach (var (machineId, jobs) in placed)
        {
            foreach (var job in jobs.Jobs)
            {
                Add(job.Service, machineId, 1);
            }
        }
    }

    public int CountOf(string service, string machineId) => _counts.GetValueOrDefault(service)?.GetValueOrDefault(machineId) ?? 0;

    public int FewestOf(string service) =>
        _counts.TryGetValue(service, out var counts) && counts.Count == _machines.Count ? counts.Values.Min() : 0;

    public void Add(string service, string machineId, int change)
    {
        if (!_machines.ContainsKey(machineId))
        {
            return;
        }

        if (!_counts.TryGetValue(service, out var counts))
        {
            _counts[service] = counts = new(StringComparer.Ordinal);
        }

        counts[machineId] = counts.GetValueOrDefault(machineId) + change;
        if (counts[machineId] == 0)
        {
            counts.Remove(machineId);
        }
    }
}
