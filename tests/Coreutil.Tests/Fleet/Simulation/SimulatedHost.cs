using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Agent;
using Coreutil.Tests.Raft.Simulation;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>
/// The units of one host. They keep running when fleetd ends, and stop with the host. Starts and stops spread along dependencies as in
/// systemd.unit(5). An unload waits for the stop like unitd, or times out after two seconds like the client of systemd.
/// </summary>
/// <param name="isPatient">True if an unload waits for the stop.</param>
/// <param name="isCutOff">True if the host is cut off from the store.</param>
/// <param name="onStop">Called with the name of a unit before it is stopped.</param>
internal sealed class SimulatedHost(SteppedTime time, SeededRandom random, bool isPatient, Mistake mistake, Func<bool> isCutOff, Action<string> onStop) : IUnitManager
{
    /// <summary>The start of a unit fails if it gets a secret with this value.</summary>
    public const string BadValue = "bad";

    /// <summary>A unit that gets a secret with this value opens its port, and answers each request with an error.</summary>
    public const string WrongValue = "wrong";

    /// <summary>The service of the host, after <see cref="InstallDocker"/>.</summary>
    public const string Dockerd = "docker.service";

    private const int DefaultStartLimit = 5;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(2);
    private readonly Dictionary<string, SimulatedUnit> _units = new(StringComparer.Ordinal);
    private readonly SimulatedTimers _timers = new(time, mistake);
    private readonly Dictionary<string, string> _firstValues = new(StringComparer.Ordinal);
    private TaskCompletionSource _changed = new();

    /// <summary>The percentage of starts that are refused.</summary>
    public int Refusals { get; set; }

    /// <summary>The start of a unit fails if its text contains this.</summary>
    public string Poison { get; set; } = "/bin/false";

    /// <summary>A unit fails its check while its text contains this.</summary>
    public string? Sick { get; set; }

    /// <summary>The units of this host pass a check with the path <c>/primary</c>.</summary>
    public bool IsPrimary { get; set; }

    /// <summary>Called before a unit stops because fleetd has asked for its stop, or for that of a unit that it stops with.</summary>
    public Action<SimulatedUnit>? OnRequestedStop { get; set; }

    /// <summary>Called before fleetd starts a unit again that it has not stopped.</summary>
    public Action<SimulatedUnit>? OnRetry { get; set; }

    /// <summary>Called when the program of a service begins.</summary>
    public Action<SimulatedUnit>? OnRun { get; set; }

    /// <summary>Called when a program ends by itself.</summary>
    public Action<SimulatedUnit>? OnEnd { get; set; }

    /// <summary>Called after each change of a unit.</summary>
    public Action? OnChange { get; set; }

    /// <inheritdoc cref="FleetPlan.HasSlowLoads"/>
    public bool HasSlowLoads { get; init; }

    /// <summary>How long each start stays queued, as behind a slow reload.</summary>
    public TimeSpan StartDelay { get; set; }

    public bool IsHostStopping { get; set; }

    /// <summary>The description of a call that no unit manager should receive.</summary>
    public string? Fault { get; private set; }

    /// <summary>Units with a process, including those that are being stopped.</summary>
    public IEnumerable<(string Name, string Text)> Running =>
        Units.Where(unit => unit is { HasProcess: true, IsOfHost: false }).Select(unit => (unit.Name, unit.Text));

    public Dictionary<string, SimulatedUnit>.ValueCollection Units => _units.Values;

    public SimulatedUnit? Find(string name) => _units.GetValueOrDefault(name);

    public bool IsRunning(string name) => Find(name) is { HasProcess: true };

    /// <summary>True if the unit is active and would pass its check.</summary>
    public bool IsServing(SimulatedUnit unit) => unit.Phase == UnitPhase.Running && !unit.ProgramIs("sick") && !unit.Contains(Sick);

    /// <summary>Answers a <c>Check=</c> with its failure or null. The port and the path select the unit.</summary>
    public string? Check(Uri url)
    {
        if (url.AbsolutePath == "/primary")
        {
            return IsPrimary ? null : "status 503";
        }

        SimulatedUnit[] listening = [.. Units.Where(unit => unit.Phase == UnitPhase.Running && IsSamePlace(unit.Service.Check, url))];
        if (listening.Length == 0)
        {
            return "connection refused";
        }

        if (url.Scheme == Uri.UriSchemeHttp && listening.Any(unit => unit.ProgramIs("errs") || unit.Credentials.ContainsValue(WrongValue)))
        {
            return "status 500";
        }

        return listening.Any(IsServing) || mistake == Mistake.PassEveryCheck ? null : "status 500";
    }

    /// <summary>Lets the process of a unit die. With <c>Restart=</c> the unit starts again after a few seconds.</summary>
    public void Crash(string name)
    {
        if (Find(name) is not { Phase: UnitPhase.Running } unit)
        {
            return;
        }

        if (!unit.Values("Restart").Any())
        {
            End(unit, hasFailed: true);
            return;
        }

        unit.Restarts++;
        unit.Enter(UnitPhase.Starting);
        StopBoundTo(unit);
        After(TimeSpan.FromSeconds(random.Next(1, 10)), unit, () => FinishStart(unit));
        Change();
    }

    /// <summary>Gives the host a service of its own, which starts now and at each boot.</summary>
    public void InstallDocker()
    {
        _units[Dockerd] = new(Dockerd, "[Service]\nExecStart=/bin/dockerd\n") { IsOfHost = true };
        StartByHand(Dockerd);
    }

    /// <summary>An administrator's <c>systemctl start</c>.</summary>
    public void StartByHand(string name)
    {
        Start(_units[name]);
        Change();
    }

    /// <summary>An administrator's <c>systemctl stop</c>.</summary>
    public void StopByHand(string name)
    {
        Stop(_units[name], isRequested: false);
        _units[name].LastEnd = EndCause.Stopped;
        Change();
    }

    /// <summary>Simulates a power failure of the host.</summary>
    public void LoseEverything()
    {
        foreach (var unit in Units)
        {
            unit.Enter(UnitPhase.Dead);
        }

        bool hasDocker = Find(Dockerd) is { IsOfHost: true };
        _units.Clear();
        if (hasDocker)
        {
            InstallDocker();
        }

        OnChange?.Invoke();
    }

    public async Task LoadAsync(string name, string normalisedText, CancellationToken cancel)
    {
        await WorkAsync(cancel);
        if (HasSlowLoads)
        {
            await Task.Delay(TimeSpan.FromSeconds(random.Next(90)), time, cancel);
        }

        if (Find(name) is { } present && (StartBar.IsIn(present.Loaded) || StartBar.IsIn(normalisedText)))
        {
            present.Loaded = normalisedText;
            return;
        }

        Fault ??= IsRunning(name) ? $"{name} is replaced while it runs" : null;
        _units[name] = new(name, normalisedText);
        Change();
    }

    public async Task<LastRun> UnloadAsync(string name, CancellationToken cancel)
    {
        await StopAsync(name, cancel);
        if (!_units.TryGetValue(name, out var unit))
        {
            return default;
        }

        long begun = time.GetTimestamp();
        while (unit.HasProcess && mistake != Mistake.LetGoBeforeStopped)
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
            unit.IsForgotten = unit.HasProcess;
            if (!unit.IsForgotten)
            {
                _units.Remove(name);
            }
        }

        Change();
        return unit.LastRun;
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

        var unit = Find(name) ?? throw new IOException($"Unit {name} not found.");
        if (unit.Needs.FirstOrDefault(needed => Find(needed) is null) is { } missing)
        {
            throw new IOException($"Unit {missing} not found.");
        }

        if (unit.IsLaunched)
        {
            OnRetry?.Invoke(unit);
        }

        unit.IsLaunched = true;
        Start(unit);
        Change();
    }

    public Task ResetFailedAsync(string name, CancellationToken cancel) => WorkAsync(cancel);

    public async Task StopAsync(string name, CancellationToken cancel)
    {
        await WorkAsync(cancel);
        if (Find(name) is { } unit && !(mistake == Mistake.FenceTooLate && isCutOff()))
        {
            SimulatedUnit[] stopped = mistake == Mistake.StopTheNeighbours ? [.. Units] : [unit];
            Array.ForEach(stopped, one => Stop(one, isRequested: true));
            unit.LastEnd = EndCause.Stopped;
        }
    }

    public async Task KillAsync(string name, CancellationToken cancel)
    {
        await WorkAsync(cancel);
        if (Find(name) is { Phase: UnitPhase.Stopping } unit)
        {
            FinishStop(unit);
            Change();
        }
    }

    public Task<ImmutableDictionary<string, UnitState>> ReadStatesAsync(ImmutableArray<string> names, CancellationToken cancel) =>
        Task.FromResult(names.ToImmutableDictionary(name => name, name => Find(name) is { } unit ? StateOf(unit) : UnitState.NotFound));

    public Task<ImmutableDictionary<string, string>> ReadLoadedUnitsAsync(CancellationToken cancel) =>
        Task.FromResult(Units.Where(unit => !unit.IsForgotten && !unit.IsOfHost).ToImmutableDictionary(unit => unit.Name, FileOf));

    public Task<LastRun> ReadLastRunAsync(string service, CancellationToken cancel) =>
        Task.FromResult(Find(service)?.LastRun ?? default);

    public Task<TimerTimes> ReadTimerAsync(string timer, CancellationToken cancel) =>
        Task.FromResult(_timers.Read(timer, Find(timer)));

    public void SetLastTrigger(string timer, DateTimeOffset time) => _timers.SetStamp(timer, time);

    public Task<bool> WasSkippedAsync(string name, DateTimeOffset requested, CancellationToken cancel) =>
        Task.FromResult(Find(name)?.Skipped >= requested);

    public Task<UnitEnd> ReadEndAsync(string name, CancellationToken cancel) =>
        Task.FromResult(Find(name) is { } unit ? EndOf(unit) : UnitEnd.Unknown);

    public Task<ImmutableArray<int>> ReadProcessesAsync(string name, CancellationToken cancel) =>
        throw new NotSupportedException("the simulation has no processes");

    public Task<ImmutableDictionary<string, string>> ReadEnvironmentAsync(string service, CancellationToken cancel) =>
        throw new NotSupportedException("the simulation has no processes");

    public Task<UnitStatusText> ReadStatusAsync(string name, CancellationToken cancel) => throw new NotSupportedException("the simulation reads no status");

    public IAsyncEnumerable<string> ReadJournalAsync(string name, JournalQuery query, CancellationToken cancel) => throw new NotSupportedException("this reads no journal");

    public Task<bool> IsHostStoppingAsync(CancellationToken cancel) => Task.FromResult(IsHostStopping);

    public Task WaitForChangeAsync(TimeSpan atMost, CancellationToken cancel) => Waiting.AnyAsync(time, atMost, cancel, _changed.Task);

    /// <summary>The time that a unit with this text takes to stop.</summary>
    public static TimeSpan StopTimeOf(string text) => SimulatedUnit.StopTimeOf(text);

    private static bool IsSamePlace(Uri? one, Uri other) =>
        one?.Port == other.Port && (one.Scheme != Uri.UriSchemeHttp || one.AbsolutePath == other.AbsolutePath);

    /// <summary>Queues the start of the unit, and of the units that it needs.</summary>
    private void Start(SimulatedUnit unit)
    {
        if (unit.Phase == UnitPhase.Stopping)
        {
            (unit.IsStartQueued, unit.LastStart) = (true, StartResult.Pending);
        }
        else if (unit.Phase == UnitPhase.Dead)
        {
            (unit.LastStart, unit.Restarts) = (StartResult.Pending, 0);
            (unit.LastEnd, unit.FailedStarts) = (EndCause.Other, 0);
            unit.Enter(UnitPhase.Waiting);
            foreach (var needed in unit.Needs.Concat(unit.Wants).Select(Find).OfType<SimulatedUnit>())
            {
                Start(needed);
            }

            if (StartDelay > TimeSpan.Zero)
            {
                After(StartDelay, unit, () => ContinueStart(unit));
                return;
            }

            ContinueStart(unit);
        }
    }

    /// <summary>Runs the program of a waiting unit once the starts of the units that it needs have ended well.</summary>
    private void ContinueStart(SimulatedUnit unit)
    {
        if (unit.Phase != UnitPhase.Waiting)
        {
            return;
        }

        StartResult[] needed = [.. unit.Needs.Select(name => Find(name)?.LastStart ?? StartResult.Failed)];
        if (needed.Contains(StartResult.Failed))
        {
            unit.LastEnd = EndCause.Dependency;
            unit.Enter(UnitPhase.Dead);
            Report(unit, StartResult.Failed);
        }
        else if (!needed.Contains(StartResult.Pending))
        {
            Execute(unit);
        }
    }

    private void Execute(SimulatedUnit unit)
    {
        if (!unit.Values("ConditionPathExists").All(File.Exists) && mistake != Mistake.IgnoreConditions)
        {
            unit.Skipped = time.GetUtcNow();
            unit.Enter(UnitPhase.Dead);
            Report(unit, StartResult.Done);
            return;
        }

        if (unit.Values("AssertPathExists").Contains("!/"))
        {
            unit.Enter(UnitPhase.Dead);
            Report(unit, StartResult.Failed);
            return;
        }

        (unit.HasFailed, unit.WasKilled, unit.Began) = (false, false, time.GetUtcNow());
        unit.Enter(UnitPhase.Starting);
        if (unit.Triggered is { } service ? Find(service) is null : !unit.Prepare())
        {
            End(unit, hasFailed: true);
            Report(unit, StartResult.Failed);
        }
        else if (unit.Triggered is not null)
        {
            FinishStart(unit);
            _timers.Start(unit);
            Arm(unit);
        }
        else
        {
            RunProgram(unit);
        }
    }

    private void Arm(SimulatedUnit timer)
    {
        if (_timers.FindPause(timer) is { } pause)
        {
            After(pause, timer, () => Fire(timer));
        }
    }

    private void Fire(SimulatedUnit timer)
    {
        if (Find(timer.Triggered!) is not { } service)
        {
            End(timer, hasFailed: true);
            return;
        }

        _timers.Fire(timer);
        Start(service);
        Arm(timer);
    }

    private void RunProgram(SimulatedUnit unit)
    {
        if (mistake == Mistake.KeepOldCredentials)
        {
            foreach (var (name, value) in unit.Credentials.ToArray())
            {
                unit.Credentials[name] = _firstValues.TryAdd(name, value) ? value : _firstValues[name];
            }
        }

        OnRun?.Invoke(unit);
        if (unit.ProgramIs("quick") || unit.ProgramIs("long"))
        {
            After(unit.ProgramIs("long") ? TimeSpan.FromMinutes(2) : TimeSpan.FromMilliseconds(1), unit, () => FinishStart(unit));
        }
        else if (unit.ProgramIs("slow"))
        {
            After(TimeSpan.FromSeconds(random.Next(5, 21)), unit, () => FinishStart(unit));
        }
        else if (unit.IsOneshot)
        {
            After(TimeSpan.FromSeconds(random.Next(2, 5)), unit, () => FinishStart(unit));
        }
        else
        {
            FinishStart(unit);
        }
    }

    private void FinishStart(SimulatedUnit unit)
    {
        bool hasFailed = unit.Program == "/bin/false" || unit.Contains(Poison) || unit.Credentials.ContainsValue(BadValue);
        unit.FailedStarts = hasFailed ? unit.FailedStarts + 1 : 0;
        if (hasFailed && unit.RestartsAlways && unit.FailedStarts < (unit.OwnStartLimit ?? DefaultStartLimit))
        {
            unit.Restarts++;
            After(TimeSpan.FromMilliseconds(100), unit, () => FinishStart(unit));
            return;
        }

        if (hasFailed)
        {
            unit.LastEnd = unit.OwnStartLimit is null ? EndCause.StartFailed : EndCause.OwnLimit;
        }

        if (hasFailed || unit.IsOneshot)
        {
            End(unit, hasFailed);
            Report(unit, hasFailed ? StartResult.Failed : StartResult.Done);
            return;
        }

        unit.Enter(UnitPhase.Running);
        if (unit.ProgramIs("batch"))
        {
            After(TimeSpan.FromSeconds(25), unit, () => End(unit, hasFailed: false));
        }

        if (unit.ProgramIs("exits"))
        {
            After(TimeSpan.FromMilliseconds(random.Next(5, 1500)), unit, () => End(unit, hasFailed: false));
        }

        Report(unit, StartResult.Done);
    }

    /// <summary>Ends the start of a unit. The starts that wait for it go on.</summary>
    private void Report(SimulatedUnit unit, StartResult result)
    {
        unit.LastStart = result;
        foreach (var waiting in Units.Where(other => other.Needs.Contains(unit.Name)))
        {
            ContinueStart(waiting);
        }
    }

    /// <summary>The program of the unit ends by itself.</summary>
    private void End(SimulatedUnit unit, bool hasFailed)
    {
        OnEnd?.Invoke(unit);
        unit.HasFailed = hasFailed;
        unit.Enter(UnitPhase.Dead);
        StopBoundTo(unit);
        Change();
    }

    private void StopBoundTo(SimulatedUnit unit)
    {
        foreach (var bound in Units.Where(other => other.BindsTo.Contains(unit.Name) && other.Phase != UnitPhase.Waiting))
        {
            Stop(bound, isRequested: false);
        }
    }

    private void Stop(SimulatedUnit unit, bool isRequested)
    {
        foreach (var dependent in Units.Where(other => other.StopsWith.Contains(unit.Name)))
        {
            Stop(dependent, isRequested);
        }

        if (unit.IsStartQueued || unit.Phase is not (UnitPhase.Dead or UnitPhase.Stopping))
        {
            // The caller corrects this for the unit that was named.
            unit.LastEnd = EndCause.Dependency;
        }

        unit.IsLaunched &= !isRequested;
        bool isStartCancelled = unit.LastStart == StartResult.Pending && (unit.IsStartQueued || unit.Phase != UnitPhase.Dead);
        unit.LastStart = isStartCancelled ? StartResult.Failed : unit.LastStart;
        unit.IsStartQueued = false;
        if (unit.Phase == UnitPhase.Waiting)
        {
            unit.Enter(UnitPhase.Dead);
        }
        else if (unit.Phase is UnitPhase.Starting or UnitPhase.Running)
        {
            if (isRequested)
            {
                OnRequestedStop?.Invoke(unit);
            }

            onStop(unit.Name);
            unit.Enter(UnitPhase.Stopping);
            After(StopTimeOf(unit.Text) * random.NextDouble(), unit, () => FinishStop(unit));
            Change();
        }
    }

    private void FinishStop(SimulatedUnit unit)
    {
        unit.WasKilled = unit.ProgramIs("stubborn");
        unit.HasFailed |= unit.WasKilled;
        unit.Enter(UnitPhase.Dead);
        if (unit.IsStartQueued)
        {
            unit.IsStartQueued = false;
            Start(unit);
        }

        if (unit.IsForgotten && Find(unit.Name) == unit)
        {
            _units.Remove(unit.Name);
        }
    }

    /// <summary>Ends the present phase of a unit after a pause, unless something else has ended it by then.</summary>
    private void After(TimeSpan pause, SimulatedUnit unit, Action finish) => _ = AfterAsync(pause, unit, unit.Changes, finish);

    private async Task AfterAsync(TimeSpan pause, SimulatedUnit unit, int changes, Action finish)
    {
        await Task.Delay(pause, time, CancellationToken.None);
        if (unit.Changes == changes)
        {
            finish();
            Change();
        }
    }

    private UnitState StateOf(SimulatedUnit unit)
    {
        bool isWaiting = unit is { Phase: UnitPhase.Running, Triggered: { } service } && Find(service) is null or { Phase: UnitPhase.Dead };
        var state = isWaiting ? unit.State with { SubState = "waiting" } : unit.State;
        return mistake == Mistake.ReportEveryStartAsDone ? state with { LastStart = StartResult.Done } : state;
    }

    private UnitEnd EndOf(SimulatedUnit unit) => new(CauseOf(unit), unit.StopsWith, unit.RestartsAlways)
    {
        Awaited = [.. unit.Needs.Where(name => Find(name) is { LastStart: StartResult.Pending })],
    };

    private EndCause CauseOf(SimulatedUnit unit) => unit.Phase switch
    {
        UnitPhase.Running => EndCause.None,
        not UnitPhase.Dead => EndCause.Pending,
        _ when mistake == Mistake.ForgetWhyUnitsEnd => EndCause.Other,
        _ when mistake == Mistake.BlameTheDependency => EndCause.Dependency,
        _ => unit.LastEnd,
    };

    private string FileOf(SimulatedUnit unit) =>
        mistake == Mistake.MisreadAUnitFile ? $"{unit.Loaded}\n[Unit]\nDescription=other\n" : unit.Loaded;

    private async Task WorkAsync(CancellationToken cancel) =>
        await Task.Delay(TimeSpan.FromMilliseconds(random.Next(1, random.Chance(2) ? 2000 : 20)), time, cancel);

    private void Change()
    {
        var changed = _changed;
        _changed = Waiting.NewSignal();
        changed.TrySetResult();
        OnChange?.Invoke();
    }
}
