using Coreutil.Core.Tasks;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Stops the units that <see cref="UnitFence"/> bars. It also works before the machine is registered, and while the agent is blocked. The
/// question to the members, the stop and the kill each have a loop, so that none waits for another.
/// </summary>
public sealed class FenceGuard(
    UnitFence fence, AssignmentWatch watch, IUnitManager manager, LocalUnits units, UnitStops stops, string machineId, TimeProvider time,
    ILogger log)
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);
    private readonly TaskFailures _failures = new(log);
    private bool _isStopping;
    private long? _outageSince;

    public LoopProgress Progress { get; } = new();

    /// <summary>Ends all processes of a unit at once.</summary>
    public required Func<string, CancellationToken, Task> KillAsync { get; init; }

    /// <summary>Returns true if the members of etcd show that they have no quorum.</summary>
    public required Func<CancellationToken, Task<bool>> LacksQuorumAsync { get; init; }

    /// <summary>An outage counts only after this time, because the engine may not notice a shorter one.</summary>
    public required TimeSpan NoticedOutage { get; init; }

    /// <summary>Starts the loops. None of them ends by itself.</summary>
    public Task[] Run(CancellationToken cancel) =>
        [StopWhenDueAsync(cancel), RepeatAsync(KillIfDueAsync, cancel), RepeatAsync(AskMembersAsync, cancel)];

    /// <summary>Guards the units while fleetd ends. No outage puts the fence off, because that could last for longer than fleetd.</summary>
    public async Task RunDuringAsync(Task work, CancellationToken cancel)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        Task[] loops = fence.IsArmed ? [StopWhenDueAsync(ended.Token), RepeatAsync(KillIfDueAsync, ended.Token)] : [];
        try
        {
            await work;
        }
        finally
        {
            ended.Cancel();
            await Task.WhenAll(loops).EndAsync();
        }
    }

    /// <summary>Returns the fenced units that are not down.</summary>
    public async Task<string[]> ListRunningAsync(CancellationToken cancel)
    {
        var states = await manager.ReadStatesAsync([.. fence.Units.Where(units.Current.ContainsKey)], cancel);
        return [.. states.Where(unit => unit.Value.Activity.MayRun()).Select(unit => unit.Key).Order(StringComparer.Ordinal)];
    }

    /// <summary>A failed stop is repeated, and so is the stop of a unit that another one has started again.</summary>
    public async Task StopWhenDueAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            bool isDue = watch.IsReplaced || fence.IsStopDue;
            if (isDue)
            {
                using var pass = Progress.BeginPass();
                await StopAsync(cancel);
            }

            _isStopping = isDue;
            await Task.Delay(_period, time, cancel);
        }
    }

    private async Task RepeatAsync(Func<CancellationToken, Task> work, CancellationToken cancel)
    {
        for (; ; )
        {
            await work(cancel);
            await Task.Delay(fence.IsArmed ? _period : fence.Settings.StopAfter / 4, time, cancel);
        }
    }

    private async Task StopAsync(CancellationToken cancel)
    {
        if (!_isStopping && watch.IsReplaced)
        {
            log.MachineReplaced(machineId);
        }
        else if (!_isStopping)
        {
            log.Fenced(fence.Silence, string.Join(", ", fence.Units));
        }

        if (!units.WereRead)
        {
            // This fleetd was started while the machine was already cut off.
            await _failures.TryAsync(new("read units"), () => units.ReadAsync(cancel));
        }

        await stops.FenceAsync(fence.Bars, _failures, cancel);
    }

    private async Task KillIfDueAsync(CancellationToken cancel)
    {
        if (fence.IsKillDue)
        {
            await _failures.TryAsync(new("kill the fenced units"), KillAllAsync);
        }

        async Task KillAllAsync()
        {
            string[] running = await ListRunningAsync(cancel);
            Array.ForEach(running, name => log.FenceKills(name, fence.Settings.Margin));
            await Task.WhenAll(running.Select(name => KillAsync(name, cancel)));
        }
    }

    private async Task AskMembersAsync(CancellationToken cancel)
    {
        long askedAt = time.GetTimestamp();
        bool isOverdue = !watch.IsLive || watch.SinceBeat > (fence.Settings.StopAfter / 2) + _period;
        bool mayHelp = fence is { IsArmed: true, IsStopDue: false, CanOutlastOutage: true };
        bool isOutage = isOverdue && mayHelp && await LacksQuorumAsync(cancel);
        _outageSince = isOutage ? _outageSince ?? askedAt : null;
        if (_outageSince is { } since && time.GetElapsedTime(since, askedAt) >= NoticedOutage)
        {
            fence.OnOutage(askedAt);
        }

        if (fence.IsArmed)
        {
            fence.Save();
        }
    }
}
