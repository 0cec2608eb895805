using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Coreutil.Units;

namespace Coreutil.Tests.Shared.Fleet;

/// <summary>Keeps units in memory only. A start makes a unit active at once. All other parts of a machine are real.</summary>
internal sealed class MemoryUnitManager(TimeProvider time) : IUnitManager
{
    private readonly ConcurrentDictionary<string, MemoryUnit> _units = new(StringComparer.Ordinal);
    private readonly ConcurrentQueue<string> _calls = new();
    private TaskCompletionSource _changed = NewSignal();

    /// <summary>Calls that fail, and their error messages. The keys have the form of <see cref="Calls"/>.</summary>
    public ConcurrentDictionary<string, string> Failures { get; } = new(StringComparer.Ordinal);

    /// <summary>Calls that wait for a task. The keys have the same form.</summary>
    public ConcurrentDictionary<string, Task> Pauses { get; } = new(StringComparer.Ordinal);

    /// <summary>The calls, in order: <c>Load a.service</c>, <c>Reload</c>, <c>Start a.service</c>.</summary>
    public IReadOnlyCollection<string> Calls => _calls;

    /// <summary>If true, a stop only begins, and the test completes it with <see cref="Become"/>.</summary>
    public bool IsStoppingSlowly { get; set; }

    /// <summary>If true, a start is only queued, and the test completes it with <see cref="EndStart"/>.</summary>
    public bool IsStartingSlowly { get; set; }

    /// <summary>Called just before the states are read.</summary>
    public Action? OnReadingStates { get; set; }

    /// <summary>The processes of each unit. The main one is the first.</summary>
    public ImmutableArray<int> ProcessIds { get; set; } = [];

    /// <summary>The configured environment of each unit.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    /// <summary>Why units are down, by their names.</summary>
    public Dictionary<string, UnitEnd> Ends { get; } = [];

    /// <summary>The last run of each service.</summary>
    public LastRun LastRun { get; set; }

    /// <summary>True if a condition has skipped the last start of each service.</summary>
    public bool WasSkipped { get; set; }

    public bool IsActive(string name) => _units.TryGetValue(name, out var unit) && unit.State.ActiveState == "active";

    /// <summary>Changes the state of a unit, as if the unit had done this by itself.</summary>
    public void Become(string name, string activeState, string subState, string job = "") =>
        Change(() => _units[name] = _units[name] with { State = new UnitState("loaded", activeState, subState).WithJob(job) });

    /// <summary>Ends the start job of a unit, which keeps its state.</summary>
    public void EndStart(string name, StartResult result) => Change(() => _units[name] = _units[name] with { LastStart = result });

    public Task LoadAsync(string name, string normalisedText, CancellationToken cancel) =>
        CallAsync($"Load {name}", () => _units[name] = new(normalisedText, new("loaded", "inactive", "dead")));

    public async Task<LastRun> UnloadAsync(string name, CancellationToken cancel)
    {
        await CallAsync($"Unload {name}", () => _units.TryRemove(name, out _));
        return LastRun;
    }

    public Task ReloadAsync(CancellationToken cancel) => CallAsync("Reload", () => { });

    public Task StartAsync(string name, CancellationToken cancel) => CallAsync($"Start {name}", () => _units[name] = IsStartingSlowly
        ? _units[name] with { LastStart = StartResult.Pending }
        : _units[name] with { State = new("loaded", "active", "running"), LastStart = StartResult.Done });

    public Task ResetFailedAsync(string name, CancellationToken cancel) => CallAsync($"Reset {name}", () => { });

    public Task StopAsync(string name, CancellationToken cancel) => CallAsync($"Stop {name}", () => _units[name] = _units[name] with
    {
        State = IsStoppingSlowly ? new("loaded", "deactivating", "stop-sigterm") : new("loaded", "inactive", "dead"),
        LastStart = StartResult.Pending,
    });

    public Task<ImmutableDictionary<string, UnitState>> ReadStatesAsync(ImmutableArray<string> names, CancellationToken cancel)
    {
        ThrowIfFailing("ReadStates");
        OnReadingStates?.Invoke();
        return Task.FromResult(names.ToImmutableDictionary(
            name => name,
            name => _units.TryGetValue(name, out var unit) ? unit.State with { LastStart = unit.LastStart } : UnitState.NotFound));
    }

    public Task<ImmutableDictionary<string, string>> ReadLoadedUnitsAsync(CancellationToken cancel)
    {
        ThrowIfFailing("ReadLoadedUnits");
        return Task.FromResult(_units.ToImmutableDictionary(unit => unit.Key, unit => unit.Value.Text));
    }

    public Task<UnitStatusText> ReadStatusAsync(string name, CancellationToken cancel) =>
        Task.FromResult(IsActive(name) ? new UnitStatusText($"{name} runs\n", 0) : new($"{name} is dead\n", 3));

    public async IAsyncEnumerable<string> ReadJournalAsync(string name, JournalQuery query, [EnumeratorCancellation] CancellationToken cancel)
    {
        for (int line = 1; line <= query.Lines; line++)
        {
            yield return $"{name} says {line}";
        }

        await (query.IsFollowing ? Task.Delay(Timeout.InfiniteTimeSpan, time, cancel) : Task.CompletedTask);
    }

    /// <summary>True while the host shuts down.</summary>
    public bool IsHostStopping { get; set; }

    public async Task<UnitEnd> ReadEndAsync(string name, CancellationToken cancel)
    {
        await Pauses.GetValueOrDefault("ReadEnd", Task.CompletedTask).WaitAsync(cancel);
        ThrowIfFailing("ReadEnd");
        return Ends.GetValueOrDefault(name, UnitEnd.Unknown);
    }

    public Task<ImmutableArray<int>> ReadProcessesAsync(string name, CancellationToken cancel) => Task.FromResult(ProcessIds);

    public Task<ImmutableDictionary<string, string>> ReadEnvironmentAsync(string service, CancellationToken cancel) =>
        Task.FromResult(Variables.ToImmutableDictionary());

    public Task<LastRun> ReadLastRunAsync(string service, CancellationToken cancel) => Task.FromResult(LastRun);

    public Task<bool> WasSkippedAsync(string name, DateTimeOffset requested, CancellationToken cancel) => Task.FromResult(WasSkipped);

    public Task<TimerTimes> ReadTimerAsync(string timer, CancellationToken cancel) => Task.FromResult(default(TimerTimes));

    public void SetLastTrigger(string timer, DateTimeOffset time) => throw new NotSupportedException("no timer fires in memory");

    public Task<bool> IsHostStoppingAsync(CancellationToken cancel) => Task.FromResult(IsHostStopping);

    public async Task WaitForChangeAsync(TimeSpan atMost, CancellationToken cancel)
    {
        ThrowIfFailing("WaitForChange");
        using var rest = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        await Task.WhenAny(Volatile.Read(ref _changed).Task, Task.Delay(atMost, time, rest.Token));
        await rest.CancelAsync();
        cancel.ThrowIfCancellationRequested();
    }

    private async Task CallAsync(string call, Action change)
    {
        ThrowIfFailing(call);
        _calls.Enqueue(call);
        await Pauses.GetValueOrDefault(call, Task.CompletedTask);
        Change(change);
    }

    private void Change(Action change)
    {
        change();
        Interlocked.Exchange(ref _changed, NewSignal()).TrySetResult();
    }

    private void ThrowIfFailing(string call)
    {
        if (Failures.TryGetValue(call, out string? failure))
        {
            throw new IOException(failure);
        }
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private sealed record MemoryUnit(string Text, UnitState State, StartResult LastStart = StartResult.Pending);
}
