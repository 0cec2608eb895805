using Coreutil.Core.Tasks;
using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>Keeps the runs of one kind of unit in the registry. The calls never overlap.</summary>
internal interface IRunKeeper
{
    /// <summary>Launches the unit, after the agent has made sure that it belongs on this machine.</summary>
    Task StartAsync(string name, LocalUnit unit, CancellationToken cancel);

    /// <summary>Called for a started unit at least once a second, while the store answers.</summary>
    Task ObserveAsync(string name, LocalUnit unit, CancellationToken cancel);

    /// <summary>Records what is known, because the unit manager forgets a result at a stop.</summary>
    Task BeforeStopAsync(string name, LocalUnit unit, CancellationToken cancel);
}

/// <summary>A timer's stop does not end the run of its service, so such a run stays among the <see cref="OpenRuns"/>.</summary>
internal interface ITimerKeeper : IRunKeeper
{
    /// <summary>Takes the place of <see cref="IRunKeeper.BeforeStopAsync"/> if only the timer stops, and stays loaded.</summary>
    Task BeforePauseAsync(string name, LocalUnit unit, CancellationToken cancel);

    /// <summary>Called for such a timer in place of <see cref="IRunKeeper.ObserveAsync"/>. It records the end of the open run.</summary>
    Task ObservePausedAsync(string name, LocalUnit unit, CancellationToken cancel);
}

/// <summary>Starts units, and keeps the runs of jobs and timers in the registry.</summary>
public sealed class UnitRuns
{
    private readonly Turns _turns = new();
    private readonly IUnitManager _manager;
    private readonly LocalUnits _units;
    private readonly TaskFailures _failures;
    private readonly IRunKeeper _jobs;
    private readonly IRunKeeper _timers;
    private readonly IRunKeeper _claimedTimers;

    /// <param name="worker">Syncs the data of a run. Null in a simulation without data.</param>
    public UnitRuns(
        IRegistry registry, IUnitManager manager, LocalUnits units, OpenRuns open, IDataWorker? worker, string machineId, TimeProvider time,
        ILogger log)
    {
        (_manager, _units, _failures) = (manager, units, new(log));
        var ends = new RunEnds(manager, open, new(worker, units, time), time);
        _jobs = new JobRuns(registry, units, open, ends, machineId, time, log);
        _timers = new TimerRuns(registry, manager, units, open, ends, machineId, time);
        _claimedTimers = new ClaimedTimers(registry, manager, units, open, ends, machineId, time, log);
    }

    public async Task StartAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (KeeperOf(name, unit) is not { } keeper)
        {
            await _units.LaunchAsync(name, cancel);
            return;
        }

        using var turn = await _turns.TakeAsync(cancel);
        await keeper.StartAsync(name, unit, cancel);
    }

    /// <summary>Records the end of a run, and fires a timer that is due. A failure is logged, and the next call tries again.</summary>
    public async Task ObserveAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        Func<Task>? observe = KeeperOf(name, unit) switch
        {
            { } keeper when unit.IsStarted => () => keeper.ObserveAsync(name, unit, cancel),
            ITimerKeeper keeper when !unit.IsLaunched => () => keeper.ObservePausedAsync(name, unit, cancel),
            _ => null,
        };
        if (observe is null)
        {
            return;
        }

        using var turn = await _turns.TakeAsync(cancel);
        if (ReferenceEquals(_units.Current.GetValueOrDefault(name), unit))
        {
            await TryAsync(name, observe);
        }
    }

    /// <summary>Records the runs of the unit and of its timers. A failure is logged, and leaves their results unknown.</summary>
    public async Task BeforeStopAsync(string name, bool staysLoaded, CancellationToken cancel)
    {
        if (_units.Current.GetValueOrDefault(name) is { IsPersistent: true, IsLaunched: true } timer && KeeperOf(name, timer) == _timers)
        {
            // The next machine would repeat a firing that came between the record and the stop.
            await TryAsync(name, () => _manager.StopAsync(name, cancel));
        }

        foreach (string owner in _units.TriggersOf(triggered => triggered == name).Append(name))
        {
            if (_units.Current.GetValueOrDefault(owner) is { } unit && KeeperOf(owner, unit) is { } keeper)
            {
                using var turn = await _turns.TakeAsync(cancel);
                await TryAsync(owner, () => keeper is ITimerKeeper paused && owner == name && staysLoaded
                    ? paused.BeforePauseAsync(owner, unit, cancel)
                    : keeper.BeforeStopAsync(owner, unit, cancel));
            }
        }
    }

    private Task<bool> TryAsync(string name, Func<Task> work) => _failures.TryAsync(new("the runs of", name), work);

    /// <summary>A global timer has no record, because each machine has its own runs.</summary>
    private IRunKeeper? KeeperOf(string name, LocalUnit unit) => unit switch
    {
        { Application.IsJob: true } => _jobs,
        { Application.Schedule: not null } => _claimedTimers,
        { IsGlobal: false, Triggered: not null } when UnitName.Suffix(name) == "timer" => _timers,
        _ => null,
    };
}
