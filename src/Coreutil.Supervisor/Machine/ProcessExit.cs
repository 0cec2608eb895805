using System.Globalization;
using System.Text.Json.Serialization;
using Coreutil.Units;

namespace Coreutil.Supervisor.Machine;

public enum ProcessExitKind
{
    Exited,
    Killed,
    Dumped,

    /// <summary>
    /// The process was not a child of unitd, for example because it was adopted after a crash of unitd. Only its end is known, not the reason.
    /// </summary>
    Unknown,
}

/// <summary>How a process ended: an exit code, or the signal that killed it.</summary>
public readonly record struct ProcessExit(ProcessExitKind Kind, int Status)
{
    /// <summary>True if the command may not have run at all. systemd's exit codes for failures before execve begin here.</summary>
    public bool IsOfExecutor => Kind == ProcessExitKind.Exited && Status >= 200;

    /// <summary>The exit code as a shell reports it.</summary>
    [JsonIgnore]
    public int ShellCode => Kind is ProcessExitKind.Killed or ProcessExitKind.Dumped ? LastRun.BySignal + Status : Status;

    /// <summary>
    /// Exit code 0 is clean. For a daemon, the signals HUP, INT, TERM and PIPE are clean too. They are not clean for a oneshot service or a control process
    /// (systemd.service(5), SuccessExitStatus=).
    /// </summary>
    public bool IsClean(bool isDaemon, ExitStatusSet success) => Kind switch
    {
        ProcessExitKind.Exited => Status == 0 || success.Codes.Contains(Status),
        ProcessExitKind.Killed => (isDaemon && Signals.IsClean(Status)) || success.SignalNumbers.Contains(Status),
        _ => false,
    };

    public ServiceResult Result => Kind switch
    {
        ProcessExitKind.Exited => ServiceResult.ExitCode,
        ProcessExitKind.Killed => ServiceResult.Signal,
        ProcessExitKind.Dumped => ServiceResult.CoreDump,
        _ => ServiceResult.Resources,
    };

    /// <summary>The value of $EXIT_CODE and systemctl's <c>code=</c>.</summary>
    public string CodeText => Kind switch
    {
        ProcessExitKind.Killed => "killed",
        ProcessExitKind.Dumped => "dumped",
        _ => "exited",
    };

    /// <summary>The value of $EXIT_STATUS: the code, or the signal's name without SIG.</summary>
    public string StatusText => Kind is ProcessExitKind.Exited or ProcessExitKind.Unknown ? Status.ToString(CultureInfo.InvariantCulture) : Signals.NameOf(Status);
}

/// <summary>The reason for the present state of a service. <see cref="ServiceNames"/> has the names that systemd uses.</summary>
public enum ServiceResult
{
    Success,
    Resources,
    Protocol,
    Timeout,
    ExitCode,
    Signal,
    CoreDump,
    Watchdog,
    StartLimitHit,

    /// <summary>A socket started its service too often. <see cref="ServiceStartLimitHit"/> means that the service hit its own limit.</summary>
    TriggerLimitHit,
    ServiceStartLimitHit,
    MountStartLimitHit,
    Unmounted,

    /// <summary>The unit that a path unit starts hit its own limit.</summary>
    UnitStartLimitHit,

    /// <summary>ExecCondition= prevented the start. This is neither a success nor a failure.</summary>
    ExecCondition,
}
