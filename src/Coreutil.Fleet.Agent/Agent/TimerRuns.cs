using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Records the firings of timers that the unit manager fires. Before a start it gives the unit manager the last one, so that
/// <c>Persistent=true</c> on the next machine catches up on a missed firing, and repeats none.
/// </summary>
internal sealed class TimerRuns(
    IRegistry registry, IUnitManager manager, LocalUnits units, OpenRuns open, RunEnds ends, string machineId, TimeProvider time)
    : ITimerKeeper
{
    /// <summary>The next time can change without a firing, for example when somebody starts the service.</summary>
    private static readonly TimeSpan _readPeriod = TimeSpan.FromMinutes(1);

    /// <summary>The next time of a monotonic timer differs a little at each read.</summary>
    private static readonly TimeSpan _jitter = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, (RunRecord Record, long ReadAt)> _known = new(StringComparer.Ordinal);

    public async Task StartAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        _known.Remove(name);
        var saved = unit.IsPersistent ? (await ReadTimesAsync(name, cancel)).Last : null;
        await ObservePausedAsync(name, unit, cancel);
        var running = open.Find(name);
        var record = await registry.ChangeRunsAsync(name, TakeOver, cancel);
        open.Remove(name);
        if (unit.IsPersistent && (record?.Mark ?? record?.Since) is { } last)
        {
            manager.SetLastTrigger(name, last);
        }

        await units.LaunchAsync(name, cancel);

        RunRecord TakeOver(RunRecord found) => (found.Last == running ? found : found.Abandon())
            .WithSaved(saved, machineId).Rewind(time.GetUtcNow()).Begin(saved ?? time.GetUtcNow());
    }

    public async Task ObserveAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        bool isQuiet = _known.TryGetValue(name, out var known) && time.GetElapsedTime(known.ReadAt) < _readPeriod
            && known.Record.Last?.Result != RunResult.Running && known.Record.Next > time.GetUtcNow();
        if (!isQuiet)
        {
            await RecordAsync(name, unit, isStopping: false, cancel);
        }
    }

    public async Task BeforeStopAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (unit.IsLaunched)
        {
            await RecordAsync(name, unit, isStopping: true, cancel);
        }

        _known.Remove(name);
        await FinishOpenRunAsync(name, unit, isStopping: true, cancel);
    }

    public async Task BeforePauseAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        await RecordAsync(name, unit, isStopping: false, cancel);
        var run = _known.GetValueOrDefault(name).Record?.Last;
        if (run is { Result: RunResult.Running } && run.Machine == machineId && await ends.HasBegunAsync(unit.Triggered!, run, cancel))
        {
            _known.Remove(name);
            open.Add(name, run);
            return;
        }

        await BeforeStopAsync(name, unit, cancel);
    }

    public Task ObservePausedAsync(string name, LocalUnit unit, CancellationToken cancel) =>
        FinishOpenRunAsync(name, unit, isStopping: false, cancel);

    private async Task FinishOpenRunAsync(string name, LocalUnit unit, bool isStopping, CancellationToken cancel)
    {
        if (open.Find(name) is not { } run)
        {
            return;
        }

        var ended = await ends.OfBegunAsync(unit.Triggered!, run, isStopping, cancel);
        if (ended is not null || isStopping)
        {
            await registry.ChangeRunsAsync(name, found => found.With(ended ?? run.Lose(RunEnds.Stopped)), cancel);
            open.Remove(name);
        }
    }

    private async Task RecordAsync(string name, LocalUnit unit, bool isStopping, CancellationToken cancel)
    {
        var record = _known.TryGetValue(name, out var known) && !known.Record.IsFarAhead(time.GetUtcNow())
            ? known.Record
            : await registry.ChangeRunsAsync(name, found => found.Rewind(time.GetUtcNow()).Begin(time.GetUtcNow()), cancel);
        if (record is null)
        {
            return;
        }

        var times = await ReadTimesAsync(name, cancel);
        var run = times.Last is { } last && record.IsNew(last) ? new(machineId, last, RunResult.Running) : record.Last;
        if (run is { Result: RunResult.Running } && run.Machine == machineId)
        {
            run = await ends.OfTriggerAsync(name, unit.Triggered!, run, isStopping, cancel)
                ?? (isStopping ? run.Lose(RunEnds.Stopped) : run);
            times = await ReadTimesAsync(name, cancel);
        }

        var next = (times.Next - record.Next)?.Duration() < _jitter ? record.Next : times.Next;
        if ((run, next) != (record.Last, record.Next))
        {
            var since = record.Since ?? time.GetUtcNow();
            record = await registry.ChangeRunsAsync(name, found => Merge(found.Begin(since), run) with { Next = next }, cancel) ?? record;
        }

        if (await ends.FindRetryAsync(unit.Triggered!, record.Last, machineId, cancel) is { } retry)
        {
            record = await registry.ChangeRunsAsync(name, found => found.WithRetry(retry), cancel) ?? record;
        }

        _known[name] = (record, time.GetTimestamp());
    }

    private async Task<TimerTimes> ReadTimesAsync(string name, CancellationToken cancel)
    {
        var times = await manager.ReadTimerAsync(name, cancel);
        return TimerStamps.IsInFuture(times.Last, time.GetUtcNow()) ? times with { Last = null } : times;
    }

    /// <summary>A machine that was cut off must not replace a later firing on another one.</summary>
    private static RunRecord Merge(RunRecord found, UnitRun? run) => run switch
    {
        null => found,
        _ when found.IsNew(run.Started) => found.Then(run) with { Mark = run.Started },
        _ => found.With(run),
    };
}
