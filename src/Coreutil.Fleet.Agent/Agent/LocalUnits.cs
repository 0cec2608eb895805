using System.Collections.Immutable;
using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// The fleet units on this machine. The launched units are also recorded in a file, so a new fleetd does not start them again. A unit without a record counts
/// as launched unless its state is "inactive" or "deactivating", or a recorded unit may have started it.
/// </summary>
public sealed class LocalUnits(IUnitManager manager, LaunchRecord record, SpecifierContext specifiers)
{
    private readonly Lock _lock = new();
    private ImmutableSortedDictionary<string, LocalUnit> _units = ImmutableSortedDictionary.Create<string, LocalUnit>(StringComparer.Ordinal);

    /// <summary>
    /// The units at the last read. The collection is replaced as a whole, so every thread can read it. A unit keeps its object until it
    /// changes, so a comparison of references shows whether it was started or stopped meanwhile.
    /// </summary>
    public ImmutableSortedDictionary<string, LocalUnit> Current => Volatile.Read(ref _units);

    /// <summary>False while <see cref="Current"/> is empty only because this fleetd has not looked yet.</summary>
    public bool WereRead { get; private set; }

    /// <summary>The units whose file had a <see cref="StartBar"/> at the last read.</summary>
    public ImmutableArray<string> Barred { get; private set; } = [];

    /// <summary>The files of the units at the last read, as the unit manager has them.</summary>
    public ImmutableDictionary<string, string> Loaded { get; private set; } = [];

    public async Task<ImmutableSortedDictionary<string, LocalUnit>> ReadAsync(CancellationToken cancel)
    {
        var before = Current;
        var texts = await manager.ReadLoadedUnitsAsync(cancel);
        texts = texts.RemoveRange(texts.Where(unit => ProxyUnit.Is(unit.Value) || WorkerUnits.Is(unit.Value)).Select(unit => unit.Key));
        Loaded = texts;
        Barred = [.. texts.Where(unit => StartBar.IsIn(unit.Value)).Select(unit => unit.Key)];
        ImmutableArray<string> unknown;
        lock (_lock)
        {
            unknown = [.. texts.Keys.Where(name => !before.ContainsKey(name) && !record.Contains(name))];
        }

        var states = unknown.IsEmpty
            ? ImmutableDictionary<string, UnitState>.Empty
            : await manager.ReadStatesAsync(unknown, cancel);
        lock (_lock)
        {
            // Units can be added and removed while their files are read. Do not add a unit again that was removed meanwhile.
            var known = Current;
            var units = texts.Where(unit => known.ContainsKey(unit.Key) || !before.ContainsKey(unit.Key)).ToImmutableSortedDictionary(
                unit => unit.Key,
                unit => Recall(unit.Key, unit.Value, states.GetValueOrDefault(unit.Key, UnitState.NotFound)),
                StringComparer.Ordinal);
            foreach (string name in unknown.IsEmpty ? [] : FindStartedByOthers(units).Intersect(unknown))
            {
                units = units.SetItem(name, units[name] with { IsLaunched = record.Contains(name) });
            }

            bool isSame = units.Count == known.Count && units.All(unit => ReferenceEquals(unit.Value, known.GetValueOrDefault(unit.Key)));
            Volatile.Write(ref _units, isSame ? known : units);
            WereRead = true;

            // No unit waits for one that has been started, whichever process has started it.
            ChangeInterruptions(units.Keys, waitsFor => waitsFor?.RemoveAll(IsStarted));
            return Current;
        }

        bool IsStarted(string name) => Current.GetValueOrDefault(name) is { IsStarted: true };
    }

    /// <summary>Returns a unit with this loaded text that is not launched.</summary>
    public LocalUnit Recognise(string name, string loaded)
    {
        string text = SourceOf(loaded);
        var file = new UnitFile(UnitText.Read(text));
        var requirements = XFleetRequirements.Read(name, file);
        var service = requirements.Service;
        var withdrawal = service.IsWithdrawn ? UnitHealth.LongestRemoval + service.Delay : TimeSpan.Zero;

        // Only the loaded text has the commands of a .container file.
        var commands = requirements.Application.Container is null
            ? file
            : new([.. UnitFileReader.Read(loaded).Options.Select(placed => placed.Option)]);
        return new(UnitText.HashOf(text), IsLaunched: false, UnitContainer.Find(name, commands, specifiers))
        {
            Text = text,
            IsGlobal = requirements.IsGlobal,
            IsExtra = requirements.ExtraOf is not null,
            IsInContainer = UnitContainer.IsMain(commands),
            Service = service.EndpointPort is not null && LoadedText.PortOf(loaded) is { } port ? service.WithPort(port) : service,
            PublishedAt = requirements.Application.Container is null ? null : LoadedText.PublishedAddressOf(loaded),
            Application = requirements.Application,
            Data = requirements.Data,
            NeedsGuard = requirements.IsStrict && UnitName.Suffix(name) == "service"
                && NamedData.WrittenPlaces(requirements.Data) is not [],
            Triggered = requirements.Triggered,
            IsPersistent = TimerSchedule.IsPersistent(file),
            Needs = requirements.Needs,
            Wants = Dependents.ReadWants(name, file),
            IsOneTime = requirements.IsOneTime,
            LongestStop = StopTime.LongestOf(commands) + withdrawal,
        };
    }

    /// <summary>Returns the timers, sockets and paths that start one of these units.</summary>
    public string[] TriggersOf(Func<string, bool> isAmong) =>
        [.. Current.Where(unit => unit.Value.Triggered is { } triggered && isAmong(triggered)).Select(unit => unit.Key)];

    /// <summary>Adds, replaces or removes a unit that is not interrupted.</summary>
    /// <exception cref="IOException">The launch record cannot be written.</exception>
    public void Set(string name, LocalUnit? unit)
    {
        lock (_lock)
        {
            Volatile.Write(ref _units, unit is null ? Current.Remove(name) : Current.SetItem(name, unit));
            record.Set(name, unit is { IsLaunched: true });
        }
    }

    /// <summary>Removes a unit whose next file is about to be loaded. The record keeps its interruption for <see cref="Add"/>.</summary>
    /// <exception cref="IOException">The launch record cannot be written.</exception>
    public void RemoveForReplacement(string name)
    {
        lock (_lock)
        {
            if (Current.GetValueOrDefault(name) is not { Interruption: not null, IsOneTime: false })
            {
                record.Set(name, isLaunched: false);
            }

            Volatile.Write(ref _units, Current.Remove(name));
        }
    }

    /// <summary>
    /// Adds a unit that was just loaded, and returns it. If its previous file waited for a stopped unit that this file needs too, it
    /// goes on waiting, because its start would start that unit.
    /// </summary>
    /// <exception cref="IOException">The launch record cannot be written.</exception>
    public LocalUnit Add(string name, string loaded)
    {
        var unit = Recognise(name, loaded);
        lock (_lock)
        {
            if (record.InterruptionOf(name) is not { } earlier)
            {
                Set(name, unit);
                return unit;
            }

            var needs = Current.SetItem(name, unit).Select(other => (other.Key, other.Value.Needs));
            var interruption = new Interruption(earlier.WaitsFor.RemoveAll(other => !Dependents.Of(other, needs).Contains(name)));
            Volatile.Write(ref _units, Current.SetItem(name, unit with { IsLaunched = true, Interruption = interruption }));
            record.Set(new Dictionary<string, Interruption>(StringComparer.Ordinal) { [name] = interruption });
            return Current[name];
        }
    }

    /// <summary>Records whether the start of a present unit was requested.</summary>
    /// <exception cref="IOException">The launch record cannot be written.</exception>
    public void SetLaunched(string name, bool isLaunched)
    {
        lock (_lock)
        {
            if (Current.TryGetValue(name, out var unit))
            {
                Set(name, unit with { IsLaunched = isLaunched, Interruption = null });
            }
        }
    }

    /// <summary>Records a unit as launched without a start. It waits for the start of these stopped units.</summary>
    /// <exception cref="IOException">The launch record cannot be written.</exception>
    public void Hold(string name, ImmutableArray<string> stopped)
    {
        lock (_lock)
        {
            if (Current.TryGetValue(name, out var unit))
            {
                Volatile.Write(ref _units, Current.SetItem(name, unit with { IsLaunched = true, Interruption = null }));
                ChangeInterruptions([name], _ => stopped);
            }
        }
    }

    /// <summary>Starts a unit and records that.</summary>
    public async Task LaunchAsync(string name, CancellationToken cancel)
    {
        cancel.ThrowIfCancellationRequested();
        lock (_lock)
        {
            // The state of a finished command does not show its start. It is recorded first, or the next fleetd could run it again.
            if (Current.GetValueOrDefault(name) is { IsOneTime: true })
            {
                record.Set(name, isLaunched: true);
            }
        }

        try
        {
            await manager.StartAsync(name, cancel);
        }
        catch (Exception refusal) when (ExpectedFailure.Is(refusal))
        {
            if (Current.GetValueOrDefault(name) is { IsOneTime: true })
            {
                SetLaunched(name, isLaunched: false);
            }

            throw;
        }

        SetLaunched(name, isLaunched: true);
    }

    /// <summary>Records that the agent stops these units and owes them a start. Units that are not launched stay as they are.</summary>
    /// <param name="names">The units.</param>
    /// <param name="waitFor">The unit whose start must come before theirs, or null.</param>
    /// <exception cref="IOException">The launch record cannot be written.</exception>
    public void Interrupt(IEnumerable<string> names, string? waitFor = null) => ChangeInterruptions(names, waitsFor =>
    {
        var others = waitsFor ?? [];
        return waitFor is null || others.Contains(waitFor) ? others : others.Add(waitFor);
    });

    /// <param name="names">The units to change.</param>
    /// <param name="change">Gets and returns the units that one of them waits for. Null: it is not interrupted.</param>
    private void ChangeInterruptions(IEnumerable<string> names, Func<ImmutableArray<string>?, ImmutableArray<string>?> change)
    {
        lock (_lock)
        {
            var changed = new Dictionary<string, Interruption>(StringComparer.Ordinal);
            foreach (string name in names)
            {
                if (Current.GetValueOrDefault(name) is { IsLaunched: true } unit
                    && change(unit.Interruption?.WaitsFor) is { } waitsFor && waitsFor.Length != unit.Interruption?.WaitsFor.Length)
                {
                    changed[name] = new(waitsFor);
                    Volatile.Write(ref _units, Current.SetItem(name, unit with { Interruption = changed[name] }));
                }
            }

            record.Set(changed);
        }
    }

    /// <summary>Returns the units that the recorded ones start, directly or through others.</summary>
    private string[] FindStartedByOthers(ImmutableSortedDictionary<string, LocalUnit> units)
    {
        // The run of a timer outlasts its stop.
        var starters = units.Keys.Where(name => record.Contains(name) || UnitName.Suffix(name) == "timer");
        return [.. starters.SelectMany(name => Dependents.NeedsOf(name, StartedBy))];

        ImmutableArray<string> StartedBy(string name) => units.GetValueOrDefault(name) switch
        {
            null => [],
            { Triggered: { } service } unit => [service, .. unit.Needs, .. unit.Wants],
            var unit => [.. unit.Needs, .. unit.Wants],
        };
    }

    private static string SourceOf(string loaded) => LoadedText.SourceOf(StartBar.RemoveFrom(loaded));

    private LocalUnit Recall(string name, string loaded, UnitState state)
    {
        var known = Current.GetValueOrDefault(name);
        if (known?.Text == SourceOf(loaded))
        {
            return known;
        }

        bool showsStart = state.Activity is not (Activity.Inactive or Activity.Deactivating);
        return Recognise(name, loaded) with
        {
            IsLaunched = known?.IsLaunched ?? (record.Contains(name) || showsStart),
            Interruption = record.InterruptionOf(name),
        };
    }
}
