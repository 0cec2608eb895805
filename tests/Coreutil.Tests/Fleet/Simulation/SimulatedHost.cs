using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.Tasks;
using Coreutil.Tests.Raft.Simulation;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>
/// The units of one host. They keep running when fleetd ends, and stop with the host. The text of a unit determines how long it takes to stop. An unload waits
/// for the stop like unitd, or times out after two seconds like the client of systemd.
/// </summary>
/// <param name="isPatient">True if an unload waits for the stop.</param>
/// <param name="isCutOff">True if the host is cut off from the store.</param>
/// <param name="onStop">Called with the name of a unit before it is stopped.</param>
internal sealed class SimulatedHost(SteppedTime time, SeededRandom random, bool isPatient, Mistake mistake, Func<bool> isCutOff, Action<string> onStop) : IUnitManager
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(2);
    private readonly Dictionary<string, Unit> _units = new(StringComparer.Ordinal);
    private TaskCompletionSource _changed = new();

    /// <summary>The percentage of starts that are refused.</summary>
    public int Refusals { get; set; }

    /// <summary>The start of a unit fails if its text contains this.</summary>
    public string Poison { get; set; } = "/bin/false";

    public bool IsHostStopping { get; set; }

    /// <summary>The description of a call that no unit manager should receive.</summary>
    public string? Fault { get; private set; }

    /// <summary>Units with a process, including those that are being stopped.</summary>
    public IEnumerable<(string Name, string Text)> Running => _units.Where(unit => unit.Value.Activity != Activity.Dead).Select(unit => (unit.Key, unit.Value.Text));

    public bool IsRunning(string name) => _units.TryGetValue(name, out var unit) && unit.Activity != Activity.Dead;

    /// <summary>Simulates a power failure of the host.</summary>
    public void LoseEverything() => _units.Clear();

    public async Task LoadAsync(string name, string normalisedText, CancellationToken cancel)
    {
        await WorkAsync(cancel);
        Fault ??= IsRunning(name) ? $"{name} is replaced while it runs" : null;
        _units[name] = new(normalisedText);
        Change();
    }

    public async Task UnloadAsync(string name, CancellationToken cancel)
    {
        await StopAsync(name, cancel);
        if (!_units.TryGetValue(name, out var unit))
        {
            return;
        }

        long begun = time.GetTimestamp();
        while (unit.Activity != Activity.Dead && mistake != Mistake.LetGoBeforeStopped)
        {
            if (!isPatient && time.GetElapsedTime(begun) > _patience)
            {
                throw new IOException("still stopping");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(200), time, cancel);
        }

        if (_units.GetValueOrDefault(name) == unit)
        {
            // The planted mistake forgets the unit file, but not the process.
            unit.IsForgotten = unit.Activity != Activity.Dead;
            if (!unit.IsForgotten)
            {
                _units.Remove(name);
            }
        }

        Change();
    }

    public Task ReloadAsync(CancellationToken cancel) => WorkAsync(cancel);

    public async Task StartAsync(string name, CancellationToken cancel)
    {
        await WorkAsync(cancel);
        if (random.Chance(Refusals))
        {
            throw new IOException("a unit that it needs is missing");
        }

        if (mistake == Mistake.LoseAStart && random.Chance(20))
        {
            return;
        }

        var unit = _units[name];
        unit.HasFailed = unit.Text.Contains(Poison, StringComparison.Ordinal);
        unit.IsStartQueued = unit.Activity == Activity.Stopping;
        unit.Activity = unit.IsStartQueued ? Activity.Stopping : unit.HasFailed ? Activity.Dead : Activity.Running;
        Change();
    }

    public async Task StopAsync(string name, CancellationToken cancel)
    {
        await WorkAsync(cancel);
        if (!_units.TryGetValue(name, out var unit))
        {
            return;
        }

        foreach (var dependent in _units.Values.Where(other => other.Text.Contains($"Requires={name}", StringComparison.Ordinal)))
        {
            dependent.Activity = Activity.Dead;
        }

        unit.IsStartQueued = false;
        if (unit.Activity == Activity.Running && !(mistake == Mistake.FenceTooLate && isCutOff()))
        {
            onStop(name);
            unit.Activity = Activity.Stopping;
            _ = EndAsync(name, unit);
            Change();
        }
    }

    public Task<ImmutableDictionary<string, UnitState>> ReadStatesAsync(ImmutableArray<string> names, CancellationToken cancel) =>
        Task.FromResult(names.ToImmutableDictionary(name => name, name => _units.TryGetValue(name, out var unit) ? StateOf(unit) : UnitState.NotFound));

    public Task<ImmutableDictionary<string, string>> ReadLoadedUnitsAsync(CancellationToken cancel) =>
        Task.FromResult(_units.Where(unit => !unit.Value.IsForgotten).ToImmutableDictionary(unit => unit.Key, unit => FileOf(unit.Value)));

    public Task<UnitStatusText> ReadStatusAsync(string name, CancellationToken cancel) => throw new NotSupportedException("the simulation reads no status");

    public IAsyncEnumerable<string> ReadJournalAsync(string name, JournalQuery query, CancellationToken cancel) => throw new NotSupportedException("this reads no journal");

    public Task<bool> IsHostStoppingAsync(CancellationToken cancel) => Task.FromResult(IsHostStopping);

    public Task WaitForChangeAsync(TimeSpan atMost, CancellationToken cancel) => Waiting.AnyAsync(time, atMost, cancel, _changed.Task);

    /// <summary>The time that a unit with this text takes to stop.</summary>
    public static TimeSpan StopTimeOf(string text) =>
        TimeSpan.FromSeconds(int.Parse(text.Split("TimeoutStopSec=")[1].Split('\n')[0], CultureInfo.InvariantCulture));

    private async Task EndAsync(string name, Unit unit)
    {
        await Task.Delay(StopTimeOf(unit.Text) * random.NextDouble(), time, CancellationToken.None);
        unit.Activity = unit.IsStartQueued ? Activity.Running : Activity.Dead;
        unit.IsStartQueued = false;
        if (unit.IsForgotten && _units.GetValueOrDefault(name) == unit)
        {
            _units.Remove(name);
        }

        Change();
    }

    private string FileOf(Unit unit) => mistake == Mistake.MisreadAUnitFile ? $"{unit.Text}\n[Unit]\nDescription=other\n" : unit.Text;

    private async Task WorkAsync(CancellationToken cancel) => await Task.Delay(TimeSpan.FromMilliseconds(random.Next(1, random.Chance(2) ? 2000 : 20)), time, cancel);

    private void Change()
    {
        var changed = _changed;
        _changed = Waiting.NewSignal();
        changed.TrySetResult();
    }

    private static UnitState StateOf(Unit unit) => unit.Activity switch
    {
        Activity.Running => new("loaded", "active", "running"),
        Activity.Stopping => new("loaded", "deactivating", "stop-sigterm"),
        _ when unit.HasFailed => new("loaded", "failed", "failed"),
        _ => new("loaded", "inactive", "dead"),
    };

    private enum Activity
    {
        Dead,
        Running,
        Stopping,
    }

    private sealed class Unit(string text)
    {
        public string Text => text;

        public Activity Activity { get; set; }

        public bool IsStartQueued { get; set; }

        public bool HasFailed { get; set; }

        public bool IsForgotten { get; set; }
    }
}
