using System.Collections.Immutable;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Fleet.Firewall;

/// <summary>The units whose ports are closed: each from before its load until after its unload and its container's end.</summary>
public sealed class FilteredUnits(IUnitManager manager, LocalUnits local, Func<ContainerReference, Container?> findContainer)
{
    private readonly Lock _lock = new();
    private ImmutableSortedDictionary<string, LocalUnit> _units = local.Current;
    private volatile bool _isComplete;

    // The unloaded units with their own container commands. Such a container outlives its unit if it ignores SIGTERM.
    private ImmutableDictionary<string, LocalUnit> _unloaded = [];

    /// <summary>Null: no container outlives its unit.</summary>
    public MachineContainers? Containers { get; init; }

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
            _unloaded = _unloaded.SetItems(_units.Where(unit => HasOwnCommands(unit.Value) && !units.ContainsKey(unit.Key)));
            (_units, _isComplete) = (units, true);
        }
    }

    /// <summary>Takes the units of an earlier fleetd. They count until their containers have ended.</summary>
    public void Remember(Dictionary<string, string> texts)
    {
        var units = texts.Select(one => KeyValuePair.Create(one.Key, local.Recognise(one.Key, one.Value)));
        lock (_lock)
        {
            _unloaded = _unloaded.SetItems(units.Where(unit => HasOwnCommands(unit.Value)));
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
            return _units.SetItems(_unloaded.Where(unit => !_units.ContainsKey(unit.Key)));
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
                int[] ports = [port, .. UnitPort.ListFurther(unit.Service, unit.Application)];
                SeenPort[] published = [.. ports.SelectMany(one => SeenPort.Of(findContainer(container), one))];
                seen[name] = published.Length > 0 ? published : before.GetValueOrDefault(name, []);
            }
        }

        return seen;
    }

    /// <summary>It asks the container engine, which may hang, so no load waits for it.</summary>
    public async Task ForgetEndedAsync(CancellationToken cancel)
    {
        foreach (var (name, unit) in _unloaded)
        {
            bool isTakenOver = _units.Values.Any(other => other.Container == unit.Container);
            if (isTakenOver || await HasEndedAsync(unit.Container!, cancel))
            {
                lock (_lock)
                {
                    _unloaded = _unloaded.Remove(name);
                }
            }
        }
    }

    private static bool HasOwnCommands(LocalUnit unit) =>
        unit is { Service.EndpointPort: not null, Application.Container: null, Container: not null };

    private async Task<bool> HasEndedAsync(ContainerReference container, CancellationToken cancel)
    {
        try
        {
            return Containers is null || await Containers.FindRunningAsync(container, cancel) is null;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // A silent engine proves nothing.
            return false;
        }
    }
}
