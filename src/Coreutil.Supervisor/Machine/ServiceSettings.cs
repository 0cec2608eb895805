using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.Supervisor.Machine;

public enum ServiceType
{
    Simple,
    Exec,
    Idle,
    Oneshot,
    Forking,
    Notify,
}

public enum RestartMode
{
    No,
    Always,
    OnSuccess,
    OnFailure,
    OnAbnormal,
    OnAbort,
    OnWatchdog,
}

public enum KillMode
{
    ControlGroup,
    Mixed,
    Process,
    None,
}

/// <summary>The treatment of a service whose start or stop takes too long (TimeoutStartFailureMode=, TimeoutStopFailureMode=).</summary>
public enum TimeoutFailureMode
{
    Terminate,

    /// <summary>Sends the watchdog signal, so that the service may leave a core dump.</summary>
    Abort,
    Kill,
}

/// <summary>The processes whose notifications unitd accepts (NotifyAccess=).</summary>
public enum NotifyAccess
{
    None,
    Main,
    Exec,
    All,
}

/// <summary>One command of an Exec line. Specifiers are expanded. Variables are expanded when the command runs.</summary>
public sealed record ServiceCommand(
    string Path, ImmutableArray<string> Words, bool IsFailureIgnored = false, bool IsLiteral = false, bool IsPrivileged = false, bool KeepsUser = false);

/// <summary>The settings that say how to run a service. A time span of null means "no limit".</summary>
public sealed record ServiceSettings
{
    public ServiceType Type { get; init; } = ServiceType.Simple;

    public ImmutableArray<ServiceCommand> Condition { get; init; } = [];

    public ImmutableArray<ServiceCommand> StartPre { get; init; } = [];

    public ImmutableArray<ServiceCommand> Start { get; init; } = [];

    public ImmutableArray<ServiceCommand> StartPost { get; init; } = [];

    public ImmutableArray<ServiceCommand> Reload { get; init; } = [];

    /// <summary>Set only for Type=notify-reload, which is <see cref="ServiceType.Notify"/> in every other respect.</summary>
    public int? ReloadSignal { get; init; }

    public bool CanReload => Reload.Length > 0 || ReloadSignal is not null;

    public ImmutableArray<ServiceCommand> Stop { get; init; } = [];

    public ImmutableArray<ServiceCommand> StopPost { get; init; } = [];

    /// <summary>All commands under the names of their settings, in the order in which systemd lists them.</summary>
    public IEnumerable<(string Setting, ServiceCommand Command)> Commands =>
        ((ReadOnlySpan<(string, ImmutableArray<ServiceCommand>)>)
        [
            ("ExecCondition", Condition), ("ExecStartPre", StartPre), ("ExecStart", Start), ("ExecStartPost", StartPost), ("ExecReload", Reload), ("ExecStop", Stop),
            ("ExecStopPost", StopPost),
        ]).ToArray().SelectMany(list => list.Item2.Select(command => (list.Item1, command)));

    public RestartMode Restart { get; init; } = RestartMode.No;

    public TimeSpan RestartDelay { get; init; } = TimeSpan.FromMilliseconds(100);

    public TimeSpan? StartTimeout { get; init; } = TimeSpan.FromSeconds(90);

    public TimeSpan? StopTimeout { get; init; } = TimeSpan.FromSeconds(90);

    /// <summary>The time limit after the watchdog signal. Null means "no limit".</summary>
    public TimeSpan? AbortTimeout { get; init; } = TimeSpan.FromSeconds(90);

    public TimeoutFailureMode StartFailureMode { get; init; }

    public TimeoutFailureMode StopFailureMode { get; init; }

    /// <summary>A service that runs longer is stopped, and counts as failed.</summary>
    public TimeSpan? LongestRun { get; init; }

    /// <summary>The longest silence of a service that sends WATCHDOG=1. Null means that there is no watchdog.</summary>
    public TimeSpan? Watchdog { get; init; }

    public int WatchdogSignal { get; init; } = Signals.Abort;

    public NotifyAccess NotifyAccess { get; init; }

    /// <summary>The file into which a Type=forking daemon writes the PID of its main process.</summary>
    public string? PidFile { get; init; }

    /// <summary>True if the only remaining process of a Type=forking service counts as its main process when there is no PID file.</summary>
    public bool GuessesMain { get; init; } = true;

    public bool RemainsAfterExit { get; init; }

    public KillMode KillMode { get; init; } = KillMode.ControlGroup;

    public int KillSignal { get; init; } = Signals.Terminate;

    public int? RestartKillSignal { get; init; }

    public int FinalKillSignal { get; init; } = Signals.Kill;

    public bool SendsKill { get; init; } = true;

    public bool SendsHangUp { get; init; }

    public ExitStatusSet SuccessStatuses { get; init; } = ExitStatusSet.Empty;

    public ExitStatusSet RestartPreventStatuses { get; init; } = ExitStatusSet.Empty;

    public ExitStatusSet RestartForceStatuses { get; init; } = ExitStatusSet.Empty;
}

/// <summary>A set of exit codes and signals, as in SuccessExitStatus=.</summary>
public sealed record ExitStatusSet(FrozenSet<int> Codes, FrozenSet<int> SignalNumbers)
{
    public static ExitStatusSet Empty { get; } = new(FrozenSet<int>.Empty, FrozenSet<int>.Empty);

    /// <summary>Parses an exit code, the name of an exit code, or the name of a signal. Both values are null for any other word.</summary>
    public static (int? Code, int? Signal) Parse(string word) =>
        int.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out int code) ? (code <= byte.MaxValue ? code : null, null)
        : ExitCodeNames.Parse(word) is { } named ? (named, null)
        : (null, Signals.Parse(word));

    public static ExitStatusSet Of(IEnumerable<string> words)
    {
        var parsed = words.Select(Parse).ToArray();
        return new(parsed.Select(status => status.Code).OfType<int>().ToFrozenSet(), parsed.Select(status => status.Signal).OfType<int>().ToFrozenSet());
    }

    public bool Contains(ProcessExit exit) => exit.Kind == ProcessExitKind.Exited ? Codes.Contains(exit.Status) : SignalNumbers.Contains(exit.Status);
}
