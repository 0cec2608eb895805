using System.Collections.Immutable;

namespace Coreutil.Supervisor.Machine;

/// <summary>
/// The life of one service, as systemd leads it. Events go in, and actions come out. The class is pure: each event brings the time and the processes that are
/// alive, and the caller carries out the actions. The README has the state chart. The rules come from systemd.service(5) and from observations of systemd 252.
/// This part handles requests. The other parts handle the ends of processes, timers, notifications, reloads and the stages.
/// </summary>
public sealed partial class ServiceMachine(ServiceSettings settings)
{
    private readonly ImmutableArray<ServiceAction>.Builder _actions = ImmutableArray.CreateBuilder<ServiceAction>();
    private ServiceState? _controlStage;
    private int _nextControl;
    private int _nextMain;
    private bool _isMainCommandOver = true;
    private bool _isMainKnown;
    private bool _isRestartForbidden;
    private bool _isCounterStale = true;
    private bool _isRestarting;
    private bool? _isMounted;
    private ServiceNotification _lastNotification;
    private TimeSpan? _watchdog;
    private DateTimeOffset? _deadline;
    private DateTimeOffset? _runDeadline;
    private DateTimeOffset _now;
    private ProcessView _view;

    public ServiceSettings Settings => settings;

    public ServiceState State { get; private set; } = ServiceState.Dead;

    public ServiceResult Result { get; private set; } = ServiceResult.Success;

    /// <summary>The result of the last reload. A failed reload leaves the service running.</summary>
    public ServiceResult ReloadResult { get; private set; } = ServiceResult.Success;

    /// <summary>How the main process ended last. Null while it runs, and before its first run.</summary>
    public ProcessExit? MainExit { get; private set; }

    /// <summary>The last status text that the service sent (STATUS=).</summary>
    public string StatusText { get; private set; } = "";

    public int RestartCount { get; private set; }

    /// <summary>The last automatic restart has followed a success.</summary>
    public bool IsRestartClean { get; private set; }

    /// <summary>The time when the service last entered or left the active states.</summary>
    public DateTimeOffset ChangedAt { get; private set; }

    public bool IsIdle => State is ServiceState.Dead or ServiceState.Failed;

    /// <summary>True while the service should have written its PID file and has not. The shell then checks for the file regularly.</summary>
    public bool IsAwaitingPidFile { get; private set; }

    /// <summary>Carries out a start job. Start limits and conditions were checked before.</summary>
    public ImmutableArray<ServiceAction> Start(DateTimeOffset now, ProcessView view)
    {
        Begin(now, view);
        if (IsIdle)
        {
            RestartCount = _isCounterStale ? 0 : RestartCount;
            (_isCounterStale, _isRestartForbidden) = (false, false);
            (Result, ReloadResult, MainExit, StatusText) = (ServiceResult.Success, ServiceResult.Success, null, "");
            (_isMainKnown, _isMainCommandOver, _lastNotification, _watchdog) = (false, true, ServiceNotification.None, null);
            EnterCondition();
        }

        return Finish();
    }

    /// <summary>Called when a start is refused, as after too many starts (StartLimitBurst=).</summary>
    public ImmutableArray<ServiceAction> RefuseStart(string reason, ServiceResult result, DateTimeOffset now, ProcessView view)
    {
        Begin(now, view);
        _actions.Add(new ServiceAction.Report(reason, Priorities.Warning));
        EnterDead(result, mayRestart: false);
        return Finish();
    }

    /// <summary>Carries out a stop job, requested by a user or by a dependency. Afterwards the service does not restart by itself.</summary>
    /// <param name="isRestart">True if a start follows.</param>
    public ImmutableArray<ServiceAction> Stop(bool isRestart, DateTimeOffset now, ProcessView view)
    {
        Begin(now, view);
        _isRestarting = isRestart;
        _isRestartForbidden = true;
        switch (State)
        {
            case ServiceState.AutoRestart:
                _isRestarting = false;
                Arm(null);
                Enter(ServiceState.Dead);
                break;
            case ServiceState.Condition or ServiceState.StartPre or ServiceState.Start or ServiceState.StartPost or ServiceState.Reload or ServiceState.StopWatchdog:
                EnterSignal(ServiceState.StopSigterm, ServiceResult.Success);
                break;
            case ServiceState.Running or ServiceState.Exited:
                EnterStop(ServiceResult.Success);
                break;
        }

        return Finish();
    }

    /// <summary>
    /// Reports whether the file system of a mount unit is mounted. This fact decides the state, whatever the commands returned, and whoever mounted the file
    /// system (as observed in systemd 252). A mounted file system clears the result of an earlier failure.
    /// </summary>
    public ImmutableArray<ServiceAction> Observe(bool isMounted, DateTimeOffset now, ProcessView view)
    {
        Begin(now, view);
        _isMounted = isMounted;
        if (isMounted && IsIdle)
        {
            Result = ServiceResult.Success;
            Enter(ServiceState.Exited);
        }
        else if (!isMounted && State == ServiceState.Exited)
        {
            EnterDead(ServiceResult.Success, mayRestart: false);
        }

        return Finish();
    }

    /// <summary>Called after the clock was set. The deadline moves by the same step, so that the wait stays as long as before.</summary>
    public void OnClockSet(TimeSpan by) => (_deadline, _runDeadline) = (_deadline + by, _runDeadline + by);

    public ImmutableArray<ServiceAction> ResetFailed()
    {
        Begin(_now, _view);
        RestartCount = 0;
        if (State == ServiceState.Failed)
        {
            Enter(ServiceState.Dead);
        }

        if (State == ServiceState.Dead)
        {
            Result = ServiceResult.Success;
        }

        return Finish();
    }

    private void Begin(DateTimeOffset now, ProcessView view)
    {
        _now = now;
        _view = view;
        _actions.Clear();
    }

    private ImmutableArray<ServiceAction> Finish()
    {
        IsAwaitingPidFile &= State is ServiceState.Start or ServiceState.StartPost;
        return _actions.DrainToImmutable();
    }
}
