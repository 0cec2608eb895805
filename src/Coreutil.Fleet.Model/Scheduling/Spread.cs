namespace Coreutil.Fleet.Scheduling;

/// <summary>Counts the instances of one service on the registered machines.</summary>
internal sealed class Spread
{
    // A machine without an instance has no entry.
    private readonly Dictionary<string, int> _instances = new(StringComparer.Ordinal);

    // For each number of instances, the number of machines that have so many.
    private readonly SortedDictionary<int, int> _machines = [];

    public bool IsEmpty => _instances.Count == 0;

    public int CountOn(string machineId) => _instances.GetValueOrDefault(machineId);

    /// <summary>Returns the lowest number of instances on any of the registered machines.</summary>
    public int FewestAmong(int machines) => _instances.Count == machines ? _machines.First().Key : 0;

    public void Add(string machineId, int change)
    {
        int before = CountOn(machineId);
        Add(_instances, machineId, change);
        if (before > 0)
        {
            Add(_machines, before, -1);
        }

        if (before + change > 0)
        {
            Add(_machines, before + change, 1);
        }
    }

    private static void Add<TKey>(IDictionary<TKey, int> counts, TKey key, int change)
    {
        counts.Remove(key, out int count);
        if (count + change != 0)
        {
            counts[key] = count + change;
        }
    }
}
