namespace Coreutil.Supervisor.Machine;

/// <summary>Everything that a <see cref="ServiceMachine"/> knows besides its settings. The next supervisor needs it after an upgrade or a crash.</summary>
public sealed record ServiceMemory
{
    public required ServiceState State { get; init; }

    public ServiceResult Result { get; init; }

    public ServiceResult ReloadResult { get; init; }

    public ProcessExit? MainExit { get; init; }

    public string StatusText { get; init; } = "";

    public int RestartCount { get; init; }

    public DateTimeOffset ChangedAt { get; init; }

    public bool IsAwaitingPidFile { get; init; }

    /// <summary>The stage whose commands are being run. <see cref="NextControl"/> is the index of the present command.</summary>
    public ServiceState? ControlStage { get; init; }

    public int NextControl { get; init; }

    public int NextMain { get; init; }

    public bool IsMainCommandOver { get; init; }

    public bool IsMainKnown { get; init; }

    public bool IsRestartForbidden { get; init; }

    public bool IsCounterStale { get; init; }

    public bool IsRestarting { get; init; }

    public ServiceNotification LastNotification { get; init; }

    public DateTimeOffset? Deadline { get; init; }

    /// <summary>The end of RuntimeMaxSec=, which a reload does not put off.</summary>
    public DateTimeOffset? RunDeadline { get; init; }

    public TimeSpan? Watchdog { get; init; }

    public long? ReloadRequest { get; init; }
}

/// <summary>Saves the state for the next supervisor, and restores it.</summary>
public sealed partial class ServiceMachine
{
    public ServiceMemory Remember() => new()
    {
        State = State,
        Result = Result,
        ReloadResult = ReloadResult,
        MainExit = MainExit,
        StatusText = StatusText,
        RestartCount = RestartCount,
        ChangedAt = ChangedAt,
        IsAwaitingPidFile = IsAwaitingPidFile,
        ControlStage = _controlStage,
        NextControl = _nextControl,
        NextMain = _nextMain,
        IsMainCommandOver = _isMainCommandOver,
        IsMainKnown = _isMainKnown,
        IsRestartForbidden = _isRestartForbidden,
        IsCounterStale = _isCounterStale,
        IsRestarting = _isRestarting,
        LastNotification = _lastNotification,
        Deadline = _deadline,
        RunDeadline = _runDeadline,
        Watchdog = _watchdog,
        ReloadRequest = _reloadRequest,
    };

    /// <summary>Continues the service where the last supervisor left it. If the unit file has changed, commands that no longer exist are not run.</summary>
    public void Recall(ServiceMemory memory)
    {
        (State, Result, ReloadResult, MainExit) = (memory.State, memory.Result, memory.ReloadResult, memory.MainExit);
        (StatusText, RestartCount, ChangedAt, IsAwaitingPidFile) = (memory.StatusText, memory.RestartCount, memory.ChangedAt, memory.IsAwaitingPidFile);
        (_controlStage, _nextControl, _nextMain) = (memory.ControlStage, memory.NextControl, memory.NextMain);
        _isMainCommandOver = memory.IsMainCommandOver || _nextMain >= settings.Start.Length;
        (_isMainKnown, _isRestartForbidden, _isCounterStale, _isRestarting) =
            (memory.IsMainKnown, memory.IsRestartForbidden, memory.IsCounterStale, memory.IsRestarting);
        (_lastNotification, _deadline, _watchdog) = (memory.LastNotification, memory.Deadline, memory.Watchdog);
        (_reloadRequest, _runDeadline) = (memory.ReloadRequest, memory.RunDeadline);
    }
}
