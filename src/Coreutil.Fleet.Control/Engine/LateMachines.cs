using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine;

/// <summary>
/// Decides which machines keep their units although their object is missing.
/// <para>
/// A machine that vanished keeps its units for the grace period. After the registry was read again (the store was lost, or the engine is new), each machine
/// first gets time to register.
/// </para>
/// <para>
/// If more than half of the machines vanish together, the cause is probably not the machines. They all keep their units until they return or are declared gone.
/// Their objects expire one after the other. The first ones therefore wait until it is clear whether the others have vanished too.
/// </para>
/// </summary>
/// <param name="grace">The setting engine_reschedule_grace.</param>
/// <param name="settling">The time after a new reading in which an absence proves nothing.</param>
/// <param name="window">Machines that vanish within this time vanish "together".</param>
public sealed class LateMachines(TimeSpan grace, TimeSpan settling, TimeSpan window)
{
    private readonly Dictionary<string, TimeSpan> _missing = new(StringComparer.Ordinal);
    private readonly HashSet<string> _guarded = new(StringComparer.Ordinal);
    private ImmutableSortedDictionary<string, MachineState> _seen = RegistrySnapshot.Empty.Machines;
    private TimeSpan _settledAt;
    private int _reading = -1;

    /// <summary>Returns the machines that keep their units, each with the reason.</summary>
    /// <param name="registry">The registry.</param>
    /// <param name="reading">A number that changes when the registry was read again, or the lease of the engine ran out.</param>
    /// <param name="findDue">Returns the registered machines whose heartbeat is due or overdue.</param>
    /// <param name="now">The time since any fixed moment.</param>
    public ImmutableSortedDictionary<string, string> Judge(
        RegistryIndex registry, int reading, Func<IReadOnlySet<string>> findDue, TimeSpan now)
    {
        var snapshot = registry.Snapshot;
        if (reading != _reading)
        {
            _reading = reading;
            _settledAt = now + settling;
            _seen = snapshot.Machines;
        }

        foreach (string back in _missing.Keys.Where(snapshot.Machines.ContainsKey).ToArray())
        {
            Forget(back);
        }

        // Also count machines with published states. A unit that was destroyed and created again has no target machine, but may still run on the vanished one.
        // A sticky unit names its machine for ever, so it does not count.
        var targets = registry.Absent
            .Where(id => registry.StatesOn(id).Count > 0 || registry.JobsOn(id).Any(name => IsMovable(snapshot.Jobs[name])))
            .ToHashSet(StringComparer.Ordinal);

        // A machine without units counts for the majority, too. A new engine has never seen it, but finds its assignment.
        var left = _seen == snapshot.Machines ? [] : _seen.Keys.Where(id => !snapshot.Machines.ContainsKey(id));
        foreach (string id in targets.Concat(left).Concat(registry.Absent.Where(snapshot.Assignments.ContainsKey)))
        {
            _missing.TryAdd(id, now);
        }

        _seen = snapshot.Machines;
        foreach (string gone in _missing.Keys.Where(id => snapshot.Absent.TryGetValue(id, out var absent) && absent.IsGone).ToArray())
        {
            Forget(gone);
            targets.Remove(gone);
        }

        string[] vanished = [.. _missing.Where(missing => targets.Contains(missing.Key) || now - missing.Value < window).Select(missing => missing.Key)];
        if (IsMajority(vanished.Length))
        {
            _guarded.UnionWith(vanished);
        }
        else if (now < _settledAt)
        {
            // An outage of the store expires all objects, so the first machine to register again finds the others missing.
            _guarded.RemoveWhere(id => _missing[id] >= _settledAt - settling);
        }

        foreach (string forgotten in _missing.Keys.Except(vanished).ToArray())
        {
            Forget(forgotten);
        }

        var isMajorityOpen = new Lazy<bool>(() => IsMajority(vanished.Length + snapshot.Machines.Keys.Count(findDue().Contains)));
        return targets.Select(id => (Id: id, Reason: WhyLate(id, HoldOf(id), isMajorityOpen, now)))
            .Where(machine => machine.Reason is not null)
            .ToImmutableSortedDictionary(machine => machine.Id, machine => machine.Reason!, StringComparer.Ordinal);

        TimeSpan HoldOf(string id) => snapshot.Absent.GetValueOrDefault(id)?.Hold ?? TimeSpan.Zero;

        bool IsMajority(int count) => count * 2 > snapshot.Machines.Count + vanished.Length;
    }

    private static bool IsMovable(Job job) => job.TargetState != TargetState.Inactive && !job.Requirements.IsSticky;

    private void Forget(string id)
    {
        _missing.Remove(id);
        _guarded.Remove(id);
    }

    private string? WhyLate(string id, TimeSpan hold, Lazy<bool> isMajorityOpen, TimeSpan now)
    {
        if (now < _missing[id] + hold)
        {
            return hold >= Holds.Forever ? "it keeps its units until it is back" : $"it said that its units may run for another {hold.TotalSeconds:0} s";
        }

        if (_guarded.Contains(id))
        {
            return "it vanished together with more than half of the machines";
        }

        if (now < _missing[id] + grace)
        {
            return "engine_reschedule_grace is not over";
        }

        // Within this time, each machine with a due heartbeat either sends a heartbeat or expires as well.
        if (now < _missing[id] + window && isMajorityOpen.Value)
        {
            return "more than half of the machines may have vanished together, which will be clear soon";
        }

        return now < _settledAt ? "the registry was read again, and the machine may still register" : null;
    }
}
