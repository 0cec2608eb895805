using System.Collections.Immutable;
using Coreutil.Supervisor.Machine;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Loading;

/// <summary>
/// Reads the settings of a [Service] section that control the life of the service. <see cref="ServiceContextReader"/> reads the user, limits and streams of its
/// processes.
/// </summary>
internal static class ServiceReader
{
    /// <summary>
    /// Settings that cut a service off from networks or files. unitd does not support them, and refuses the service instead of running it unprotected.
    /// </summary>
    private static readonly string[] _closing = ["IPAddressDeny", "SocketBindDeny", "RestrictNetworkInterfaces", "RootImage"];

    public static UnitDefinition Read(UnitDefinition definition, UnitSection section, List<string> problems)
    {
        var type = section.Raw("Type") switch
        {
            "exec" => ServiceType.Exec,
            "idle" => ServiceType.Idle,
            "oneshot" => ServiceType.Oneshot,
            "forking" => ServiceType.Forking,
            "notify" or "notify-reload" => ServiceType.Notify,
            _ => ServiceType.Simple,
        };
        bool isOneshot = type == ServiceType.Oneshot;
        var defaults = new ServiceSettings();
        var both = section.Span("TimeoutSec", null, isZeroInfinite: true);
        bool hasBoth = TimeSpanText.TryParse(section.Raw("TimeoutSec") ?? "", out _);
        var stopTimeout = section.Span("TimeoutStopSec", hasBoth ? both : defaults.StopTimeout, isZeroInfinite: true);
        var watchdog = section.Span("WatchdogSec", null, isZeroInfinite: true);
        int reloadSignal = section.Signal("ReloadSignal") ?? Signals.HangUp;
        var settings = new ServiceSettings
        {
            Type = type,
            Condition = Commands("ExecCondition"),
            StartPre = Commands("ExecStartPre"),
            Start = Commands("ExecStart"),
            StartPost = Commands("ExecStartPost"),
            Reload = Commands("ExecReload"),
            ReloadSignal = section.Raw("Type") == "notify-reload" ? reloadSignal : null,
            Stop = Commands("ExecStop"),
            StopPost = Commands("ExecStopPost"),
            Restart = ReadRestart(section),
            RestartDelay = section.Span("RestartSec", defaults.RestartDelay, isZeroInfinite: false) ?? TimeSpan.FromDays(36500),
            StartTimeout = section.Span("TimeoutStartSec", hasBoth ? both : isOneshot ? null : defaults.StartTimeout, isZeroInfinite: true),
            StopTimeout = stopTimeout,
            AbortTimeout = section.Span("TimeoutAbortSec", stopTimeout, isZeroInfinite: true),
            StartFailureMode = ReadFailureMode(section.Raw("TimeoutStartFailureMode")),
            StopFailureMode = ReadFailureMode(section.Raw("TimeoutStopFailureMode")),
            LongestRun = section.Span("RuntimeMaxSec", null, isZeroInfinite: true),
            Watchdog = watchdog,
            WatchdogSignal = section.Signal("WatchdogSignal") ?? defaults.WatchdogSignal,
            NotifyAccess = section.Raw("NotifyAccess") switch
            {
                "none" when type != ServiceType.Notify && watchdog is null => NotifyAccess.None,
                "exec" => NotifyAccess.Exec,
                "all" => NotifyAccess.All,
                "main" => NotifyAccess.Main,
                _ => type == ServiceType.Notify || watchdog is not null ? NotifyAccess.Main : NotifyAccess.None,
            },
            PidFile = section.Text("PIDFile") is { } file ? Path.Combine("/run", file) : null,
            GuessesMain = section.Flag("GuessMainPID", true),
            RemainsAfterExit = section.Flag("RemainAfterExit", false),
            KillMode = section.Raw("KillMode") switch
            {
                "mixed" => KillMode.Mixed,
                "process" => KillMode.Process,
                "none" => KillMode.None,
                _ => KillMode.ControlGroup,
            },
            KillSignal = section.Signal("KillSignal") ?? defaults.KillSignal,
            RestartKillSignal = section.Signal("RestartKillSignal"),
            FinalKillSignal = section.Signal("FinalKillSignal") ?? defaults.FinalKillSignal,
            SendsKill = section.Flag("SendSIGKILL", true),
            SendsHangUp = section.Flag("SendSIGHUP", false),
            SuccessStatuses = ExitStatusSet.Of(section.Words("SuccessExitStatus")),
            RestartPreventStatuses = ExitStatusSet.Of(section.Words("RestartPreventExitStatus")),
            RestartForceStatuses = ExitStatusSet.Of(section.Words("RestartForceExitStatus")),
        };
        Refuse(section, settings, problems);
        var context = ServiceContextReader.Read(section);
        return definition with { Service = settings, Context = context, Dependencies = OnMounts(definition.Dependencies, context) };

        ImmutableArray<ServiceCommand> Commands(string setting) => ReadCommands(section, setting, problems);
    }

    /// <summary>A mandatory working directory has the same effect as RequiresMountsFor=.</summary>
    private static UnitDependencies OnMounts(UnitDependencies dependencies, ServiceContext context) =>
        context is { WorkingDirectory: { } directory, IsWorkingDirectoryOptional: false } && directory.StartsWith('/')
            ? dependencies with { MountsFor = [.. dependencies.MountsFor, .. UnitPathName.MountsOnTheWayTo(directory)] }
            : dependencies;

    /// <summary>Adds the reasons why the service is refused. If systemd refuses it too, the text is systemd's.</summary>
    private static void Refuse(UnitSection section, ServiceSettings settings, List<string> problems)
    {
        bool isOneshot = settings.Type == ServiceType.Oneshot;
        if (settings.Start.Length == 0 && !(isOneshot && settings.Stop.Length > 0))
        {
            problems.Add("Service has no ExecStart=, ExecStop=, or SuccessAction=. Refusing.");
        }
        else if (settings.Start.Length == 0 && !settings.RemainsAfterExit)
        {
            problems.Add("Service has no ExecStart= setting, which is only allowed for RemainAfterExit=yes services. Refusing.");
        }

        if (settings.Start.Length > 1 && !isOneshot)
        {
            problems.Add("Service has more than one ExecStart= setting, which is only allowed for Type=oneshot services. Refusing.");
        }

        if (isOneshot && settings.Restart is RestartMode.Always or RestartMode.OnSuccess)
        {
            problems.Add("Service has Restart= set to either always or on-success, which isn't allowed for Type=oneshot services. Refusing.");
        }

        if (isOneshot && settings.RestartForceStatuses is not { Codes.Count: 0, SignalNumbers.Count: 0 })
        {
            problems.Add("Service has RestartForceExitStatus= set, which isn't allowed for Type=oneshot services. Refusing.");
        }

        foreach (string setting in _closing.Where(setting => problems.Count == 0 && section.List(setting).Any()).Where(setting => setting == "RootImage" || !section.Flag("PrivateNetwork", false)))
        {
            problems.Add(
                $"{setting}= is not carried out by unitd. Without it, the service would have more access than its file allows. Refusing. A drop-in with an empty {setting}= allows the start.");
        }

        if (section.Raw("Type") == "dbus")
        {
            problems.Add(section.Raw("BusName") is null
                ? "Service is of type D-Bus but no D-Bus service name has been specified. Refusing."
                : "Service is of type D-Bus, which unitd does not support. Use Type=notify, or Type=exec if the service sends no notifications.");
        }
    }

    private static TimeoutFailureMode ReadFailureMode(string? value) => value switch
    {
        "abort" => TimeoutFailureMode.Abort,
        "kill" => TimeoutFailureMode.Kill,
        _ => TimeoutFailureMode.Terminate,
    };

    private static RestartMode ReadRestart(UnitSection section) => section.Raw("Restart") switch
    {
        "always" => RestartMode.Always,
        "on-success" => RestartMode.OnSuccess,
        "on-failure" => RestartMode.OnFailure,
        "on-abnormal" => RestartMode.OnAbnormal,
        "on-abort" => RestartMode.OnAbort,
        "on-watchdog" => RestartMode.OnWatchdog,
        _ => RestartMode.No,
    };

    /// <summary>Skips a line that is not a command line, as systemd did in fleet's time. An invalid ExecStart= refuses the unit.</summary>
    private static ImmutableArray<ServiceCommand> ReadCommands(UnitSection section, string setting, List<string> problems)
    {
        var commands = ImmutableArray.CreateBuilder<ServiceCommand>();
        foreach (string value in section.List(setting))
        {
            switch (ExecLine.Parse(value, section.TryExpand))
            {
                case ExecLineResult.Parsed parsed:
                    commands.AddRange(parsed.Commands.Select(
                        line => new ServiceCommand(line.Path, line.Words, line.IsFailureIgnored, line.IsLiteral, line.IsPrivileged, line.KeepsUser)));
                    break;
                case ExecLineResult.Refused { IsFatal: true } refused when setting == "ExecStart":
                    problems.Add(refused.What);
                    break;
            }
        }

        return commands.ToImmutable();
    }
}
