using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Fires timers with <c>Once=true</c>. A firing runs at most once, because a machine starts the service only after it has moved the
/// record's mark past that firing with compare-and-swap. A machine that is cut off cannot do that, so it starts nothing.
/// </summary>
internal sealed class ClaimedTimers(
    IRegistry registry, IUnitManager manager, LocalUnits units, OpenRuns open, RunEnds ends, string machineId, TimeProvider time,
    ILogger log) : ITimerKeeper
{
    // The records as this machine has last seen them. They only tell when it is worth asking the store.
    private readonly Dictionary<string, RunRecord> _known = new(StringComparer.Ordinal);

    // Claims that may be in the store although no answer has come. Their services have not been started.
    private readonly Dictionary<string, UnitRun> _unanswered = new(StringComparer.Ordinal);

    public async Task StartAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        _known.Remove(name);

        // A service that was unloaded in a run has no result, so the wait for it would hold back all later firings.
        var service = await ends.ReadStateAsync(unit.Triggered!, cancel);
        if (service.LastStart == StartResult.Pending && service.Activity.IsDown())
        {
            open.Remove(name);
        }

        await units.LaunchAsync(name, cancel);
    }

    public async Task ObserveAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (await IsRunningAsync(name, unit, cancel))
        {
            return;
        }

        if (!_known.TryGetValue(name, out var record) || record.IsFarAhead(time.GetUtcNow()))
        {
            record = await TakeOverAsync(name, unit, cancel);
        }

        if (await ends.FindRetryAsync(unit.Triggered!, record?.Last, machineId, cancel) is { } retry)
        {
            record = await ChangeAsync(name, unit, found => found.WithRetry(retry), cancel);
        }

        if (record is null || !IsDue(unit, record, canRun: true))
        {
            return;
        }

        // A service that somebody else has started delays the firing. One that remains after its exit would do so for ever.
        var service = await ends.ReadStateAsync(unit.Triggered!, cancel);
        bool canRun = service.Loading == LoadStatus.Loaded && service.Activity.IsDown();
        bool skips = service.HasExited && IsDue(unit, record, canRun: false);
        if ((canRun || skips) && await IsMineAsync(name, unit, cancel))
        {
            await FireAsync(name, unit, canRun, cancel);
        }
    }

    public async Task BeforeStopAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (open.Find(name) is { } run)
        {
            var ended = await ends.OfStartAsync(unit.Triggered!, run, isStopping: true, cancel);
            await FinishAsync(name, unit, ended ?? run.Lose(RunEnds.Stopped), cancel);
        }

        await BeforePauseAsync(name, unit, cancel);
    }

    public Task BeforePauseAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        _known.Remove(name);
        _unanswered.Remove(name);
        return Task.CompletedTask;
    }

    public Task ObservePausedAsync(string name, LocalUnit unit, CancellationToken cancel) => IsRunningAsync(name, unit, cancel);

    /// <summary>Returns true while the open run continues, and records its end otherwise.</summary>
    private async Task<bool> IsRunningAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (open.Find(name) is not { } run)
        {
            return false;
        }

        if (await ends.OfStartAsync(unit.Triggered!, run, isStopping: false, cancel) is not { } ended)
        {
            return true;
        }

        await FinishAsync(name, unit, ended, cancel);
        return false;
    }

    /// <summary>Continues the record of another machine, boot or file.</summary>
    private async Task<RunRecord?> TakeOverAsync(string name, LocalUnit unit, CancellationToken cancel) =>
        await IsMineAsync(name, unit, cancel) ? await ChangeAsync(name, unit, found => found.Abandon(), cancel) : null;

    private bool IsDue(LocalUnit unit, RunRecord record, bool canRun) =>
        unit.Application.Schedule!.Decide(record, time.GetUtcNow(), canRun) is not null;

    /// <summary>The orders of this machine may be old, and a run here would then be stopped.</summary>
    private async Task<bool> IsMineAsync(string name, LocalUnit unit, CancellationToken cancel) =>
        await registry.ReadOrderAsync(name, machineId, cancel) == new UnitOrder(new(name, unit.Hash, TargetState.Launched), machineId);

    private async Task FireAsync(string name, LocalUnit unit, bool canRun, CancellationToken cancel)
    {
        int skipped = _known[name].Skipped;
        var record = await ChangeAsync(name, unit, found => Claim(name, unit, found, canRun), cancel);
        _unanswered.Remove(name, out var claim);
        if (record?.Skipped > skipped)
        {
            log.RunsSkipped(name, record.Skipped - skipped);
        }

        if (claim is null || record?.Last != claim)
        {
            return;
        }

        try
        {
            // The mark on the disk outlasts a restore of the store.
            manager.SetLastTrigger(name, record.Mark!.Value);
            await manager.StartAsync(unit.Triggered!, cancel);
        }
        catch (Exception refusal) when (ExpectedFailure.Is(refusal))
        {
            await FinishAsync(name, unit, ends.Fail(claim, refusal.Message), cancel);
            return;
        }

        open.Add(name, claim);
    }

    private RunRecord Claim(string name, LocalUnit unit, RunRecord found, bool canRun)
    {
        var now = time.GetUtcNow();
        bool isClaimed = _unanswered.TryGetValue(name, out var earlier) && found.Last == earlier;
        if (isClaimed || unit.Application.Schedule!.Decide(found, now, canRun) is not { } firing)
        {
            return found;
        }

        if (firing.Runs)
        {
            _unanswered[name] = new(machineId, now, RunResult.Running);
        }

        // The times of a new file that lie before its start were never planned.
        int skipped = found.Hash is null || found.Hash == unit.Hash ? firing.Skipped : 0;
        var claimed = firing.Runs ? found.Then(_unanswered[name]) : found;
        return claimed with
        {
            Hash = unit.Hash,
            Mark = firing.Mark,
            Skipped = found.Skipped + skipped,
            LastSkipped = skipped > 0 ? now : found.LastSkipped,
        };
    }

    private async Task FinishAsync(string name, LocalUnit unit, UnitRun ended, CancellationToken cancel)
    {
        await ChangeAsync(name, unit, found => found.With(ended), cancel);
        open.Remove(name);
        log.RunEnded(unit.Triggered!, ended.Outcome);
    }

    private async Task<RunRecord?> ChangeAsync(string name, LocalUnit unit, Func<RunRecord, RunRecord> change, CancellationToken cancel)
    {
        // The store may have been restored since the last look, so each change begins with what the disk knows.
        var saved = (await manager.ReadTimerAsync(name, cancel)).Last;
        var now = time.GetUtcNow();
        bool isWrong = TimerStamps.IsInFuture(saved, now);
        var record = await registry.ChangeRunsAsync(
            name, found => WithNext(change(found.WithSaved(isWrong ? null : saved, machineId).Rewind(now).Begin(now))), cancel);
        if (record is null)
        {
            _known.Remove(name);
            return null;
        }

        if (isWrong && (record.Mark ?? record.Since) is { } mark)
        {
            // The stamp would look like a firing when its time has come.
            manager.SetLastTrigger(name, mark);
        }

        return _known[name] = record;

        RunRecord WithNext(RunRecord changed) => changed with { Next = unit.Application.Schedule!.Next(changed) };
    }
}
