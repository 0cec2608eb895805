using System.Collections.Immutable;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Units;

namespace Coreutil.Fleet.Firewall;

/// <summary>The units whose ports are closed: each from before its load until after its unload.</summary>
public sealed class FilteredUnits(IUnitManager manager, LocalUnits local, Func<ContainerReference, Container?> findContainer)
{
    private readonly Lock _lock = new();
    private ImmutableSortedDictionary<string, LocalUnit> _units = local.Current;
    private volatile bool _isComplete;

    public void Add(string name, LocalUnit unit)
    {
        lock (_lock)
        {
            _units = _units.SetItem(name, unit);
        }
    }

    public void Keep(ImmutableSortedDictionary<string, LocalUnit> units)
    {
        lock (_lock)
        {
            (_units, _isComplete) = (units, true);
        }
    }

    /// <summary>The agent of a new fleetd names no units while the store does not answer, so the unit manager is asked for them.</summary>
    public async Task<ImmutableSortedDictionary<string, LocalUnit>> ReadAsync(CancellationToken cancel)
    {
        var texts = _isComplete ? null : await manager.ReadLoadedUnitsAsync(cancel);
        lock (_lock)
        {
            foreach (var (name, text) in texts?.Where(unit => !ProxyUnit.Is(unit.Value) && !_units.ContainsKey(unit.Key)) ?? [])
            {
                _units = _units.Add(name, local.Recognise(name, text));
            }

            _isComplete = true;
            return _units;
        }
    }

    /// <summary>
    /// Returns the published ports of units with their own container commands, healthy or not. They count until the next ones are seen.
    /// </summary>
    public Dictionary<string, SeenPort[]> See(ImmutableSortedDictionary<string, LocalUnit> units, Dictionary<string, SeenPort[]> before)
    {
        var seen = new Dictionary<string, SeenPort[]>(StringComparer.Ordinal);
        foreach (var (name, unit) in units)
        {
            if (unit is { Service.EndpointPort: { } port, Application.Container: null, Container: { } container })
            {
                var published = SeenPort.Of(findContainer(container), port);
                seen[name] = published.Length > 0 ? published : before.GetValueOrDefault(name, []);
            }
        }

        return seen;
    }
}
