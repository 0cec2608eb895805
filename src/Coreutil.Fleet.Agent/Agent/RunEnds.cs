using Coreutil.Fleet.Jobs;
using Coreutil.Units;

namespace Coreutil.Fleet.Agent;

/// <summary>Asks the unit manager how a run has ended.</summary>
internal sealed class RunEnds(IUnitManager manager, OpenRuns open, RunSyncs syncs, TimeProvider time)
{
    public const string Stopped = "it was stopped before its end";

    private const string NotStarted = "its start was cancelled or refused, or a unit that it needs has failed";
    private const string Unmet = "a Condition setting or ExecCondition= of the service is not met";

    /// <summary>Returns the end of a run that the agent has started, or null while it continues.</summary>
    /// <inheritdoc cref="RunSyncs.ConfirmAsync" path="/param"/>
    public async Task<UnitRun?> OfStartAsync(string service, UnitRun run, bool isStopping, CancellationToken cancel)
    {
        var state = await ReadStateAsync(service, cancel);
        if (state.LastStart == StartResult.Pending || !HasEnded(state))
        {
            return null;
        }

        // A job that has run has used up its permit, so a later start by another unit is skipped too.
        bool hasUsedPermit = open.Find(service) is not null && !open.HasPermit(service);
        if (!hasUsedPermit && await IsSkippedAsync(service, run, state, cancel))
        {
            return Skip(run);
        }

        bool hasRun = state.LastStart == StartResult.Done || state.Activity == Activity.Failed;
        return hasRun ? await EndAsync(service, run, state, isStopping, cancel) : Fail(run, NotStarted);
    }

    /// <summary>Returns the end of a run that a timer has started, or null while it continues.</summary>
    /// <inheritdoc cref="RunSyncs.ConfirmAsync" path="/param"/>
    public async Task<UnitRun?> OfTriggerAsync(string timer, string service, UnitRun run, bool isStopping, CancellationToken cancel)
    {
        // A service is inactive also while its start waits for other units. The timer is "running" in that time.
        var states = await manager.ReadStatesAsync([timer, service], cancel);
        var state = states.GetValueOrDefault(service, UnitState.NotFound);
        if (!HasEnded(state) || (state.Activity.IsDown() && states.GetValueOrDefault(timer).SubState == "running"))
        {
            return null;
        }

        if (await IsSkippedAsync(service, run, state, cancel))
        {
            return Skip(run);
        }

        bool hasRun = await HasBegunAsync(service, run, cancel);
        return hasRun ? await EndAsync(service, run, state, isStopping, cancel) : Fail(run, NotStarted);
    }

    /// <summary>Does the same for a run that was seen to begin. Without a timer, systemd forgets when an ended one did.</summary>
    /// <inheritdoc cref="RunSyncs.ConfirmAsync" path="/param"/>
    public async Task<UnitRun?> OfBegunAsync(string service, UnitRun run, bool isStopping, CancellationToken cancel)
    {
        var state = await ReadStateAsync(service, cancel);
        return HasEnded(state) ? await EndAsync(service, run, state, isStopping, cancel) : null;
    }

    /// <summary>Returns a success of the service after a timer's failed run, such as that of a start by hand, or null.</summary>
    public async Task<UnitRun?> FindRetryAsync(string service, UnitRun? run, string machineId, CancellationToken cancel)
    {
        if (run is not { Result: RunResult.Failed, Ended: { } failed })
        {
            return null;
        }

        if (await manager.ReadLastRunAsync(service, cancel) is not { Began: { } began, ExitCode: 0 } || began <= failed)
        {
            return null;
        }

        var state = await ReadStateAsync(service, cancel);
        bool hasSucceeded = state.Activity == Activity.Inactive && !await manager.WasSkippedAsync(service, failed, cancel);
        if (!hasSucceeded)
        {
            return null;
        }

        var retry = await syncs.ConfirmAsync(service, Succeed(new(machineId, began, RunResult.Running)), isStopping: false, cancel);
        return retry?.Result == RunResult.Succeeded ? retry : null;
    }

    public async Task<bool> HasBegunAsync(string service, UnitRun run, CancellationToken cancel) =>
        (await manager.ReadLastRunAsync(service, cancel)).Began >= run.Started;

    public async Task<UnitState> ReadStateAsync(string name, CancellationToken cancel) =>
        (await manager.ReadStatesAsync([name], cancel)).GetValueOrDefault(name, UnitState.NotFound);

    /// <summary>Returns the end of a run that has no exit code.</summary>
    public UnitRun Fail(UnitRun run, string note) => run with { Result = RunResult.Failed, Ended = time.GetUtcNow(), Note = note };

    private static bool HasEnded(UnitState state) => state.Activity.IsDown() || state.HasExited;

    /// <summary>A skip leaves the failed state of an earlier run. It must not hide a failure of this one.</summary>
    private async Task<bool> IsSkippedAsync(string service, UnitRun run, UnitState state, CancellationToken cancel)
    {
        bool hasFailed = state.Activity == Activity.Failed && await HasBegunAsync(service, run, cancel);
        return !hasFailed && await manager.WasSkippedAsync(service, run.Started, cancel);
    }

    private UnitRun Succeed(UnitRun run) => run with { Result = RunResult.Succeeded, Ended = time.GetUtcNow(), ExitCode = 0 };

    private UnitRun Skip(UnitRun run) => Succeed(run) with { IsSkipped = true, Note = Unmet };

    private async Task<UnitRun?> EndAsync(string service, UnitRun run, UnitState state, bool isStopping, CancellationToken cancel)
    {
        if (state.Activity != Activity.Failed)
        {
            return await syncs.ConfirmAsync(service, Succeed(run), isStopping, cancel);
        }

        int code = (await manager.ReadLastRunAsync(service, cancel)).ExitCode;
        return code == 0
            ? Fail(run, "a command before or after the main one has failed")
            : run with { Result = RunResult.Failed, Ended = time.GetUtcNow(), ExitCode = code };
    }
}
