using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.State;

namespace Coreutil.Supervisor.Units;

/// <summary>Passes a service and its processes from one supervisor to the next.</summary>
public partial class ProcessUnit
{
    private static readonly TimeSpan _guardPatience = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The main and control processes that are not children of unitd, with their start time and the time since when they are gone (a timestamp).
    /// </summary>
    private readonly Dictionary<int, (ProcessRole Role, ulong StartTime, long? GoneSince)> _foreign = [];

    public override UnitMemory Remember() => base.Remember() with
    {
        Service = new()
        {
            Machine = _machine.Remember(),
            Main = _main,
            Control = _control,
            WatchdogDeadline = _watchdogTimer.Deadline,
            Invocation = _invocation,
            Leaders = [.. _group.Leaders],
            Runs = Runs.Remember(_machine.Settings),
            MainRun = Runs.Main,
            HalfLine = _output.HalfLine,
        },
    };

    public override void Recall(UnitMemory memory)
    {
        base.Recall(memory);
        if (memory.Service is not { } service)
        {
            return;
        }

        _machine.Recall(service.Machine);
        _invocation = service.Invocation;
        Runs.Recall(_machine.Settings, service.Runs, service.MainRun);
        foreach (int leader in service.Leaders)
        {
            _group.Add(leader, isLeader: true);
        }

        if (_machine.IsIdle && !HasLeftOvers)
        {
            return;
        }

        _output.Open(service.HalfLine);
        TakeUp(service.Main, ProcessRole.Main);
        TakeUp(service.Control, ProcessRole.Control);
        _stageTimer.Arm(service.Machine.Deadline);
        _watchdogTimer.Arm(service.WatchdogDeadline);
        _pidFileTimer.Arm(_machine.IsAwaitingPidFile ? Now + _pidFilePeriod : null);
    }

    /// <summary>Kills processes that unitd has no record of. The previous supervisor was killed while it started them, or their state cannot be read.</summary>
    public void KillUnknown()
    {
        if (_machine.IsIdle && !_group.IsEmpty)
        {
            Report("Processes are left that no supervisor remembers; they are killed.", Priorities.Warning);
            _group.Signal(Signals.Kill);
        }
    }

    /// <summary>
    /// Checks the processes that are not children of unitd: adopted ones, and daemons that another process forked. unitd gets no exit status for them and only
    /// sees that they are gone. The guard may report the exit status a moment later.
    /// </summary>
    public void CheckAdopted()
    {
        foreach (var (pid, (role, startTime, goneSince)) in _foreign.ToArray())
        {
            bool isAlive = new ProcessIdentity(pid, startTime).IsAlive;
            if (isAlive && _machine is { State: ServiceState.Start, Settings.Type: ServiceType.Exec })
            {
                // The executor reported to another supervisor, or to none. The process lives, so the service counts as started. If the executor fails, its exit
                // reports that.
                OnExecuted(isDone: true);
            }

            if (isAlive || _host.Children.IsChild(pid))
            {
                continue;
            }

            if (_host.Guard?.TryTakeExit(new(pid, startTime)) is { } exit)
            {
                OnExited(pid, role, exit);
            }
            else if (_host.Guard is { IsThere: true } && (goneSince is not { } since || _host.Time.GetElapsedTime(since) < _guardPatience))
            {
                _foreign[pid] = (role, startTime, goneSince ?? _host.Time.GetTimestamp());
            }
            else
            {
                Report("A process ended while nobody watched it; how is not known.", Priorities.Warning);
                OnExited(pid, role, new(ProcessExitKind.Unknown, 0));
            }
        }

        // A process that the guard has reaped may have been the last one that a stop waits for.
        if (MainPid is null && _machine.State != ServiceState.Exited)
        {
            CheckGroup();
        }
    }

    private void TakeAsMain(int pid) => TakeUp(ProcessIdentity.TryRead(pid, isDeadToo: true) ?? new(pid, 0), ProcessRole.Main);

    private void TakeUp(ProcessIdentity? process, ProcessRole role)
    {
        if (process is not { } taken)
        {
            return;
        }

        Set(taken, role);
        _host.Owners.Set(taken.Pid, this, role);
        _group.Add(taken.Pid, isLeader: false);
        if (!_host.Children.IsChild(taken.Pid))
        {
            _foreign[taken.Pid] = (role, taken.StartTime, null);
            _host.Children.WatchForeign(taken.Pid, () => _host.Post(CheckAdopted));
        }
    }
}
