using System.CommandLine;
using Coreutil.Applets.Unitctl.Commands;
using Coreutil.Core.CommandLine;
using Coreutil.Supervisor.Requests;
using Coreutil.Units;

namespace Coreutil.Applets.Unitctl;

/// <summary>Controls unitd with the commands, options, texts and exit codes of systemctl.</summary>
internal static class UnitctlApplet
{
    public static Applet Declaration { get; } = new()
    {
        Name = "unitctl",
        Summary = "control the units of unitd",
        ManSection = 1,
        CreateCommand = CreateCommand,
        Style = new SystemctlStyle(),
        WrapsMessages = true,
    };

    private static Command CreateCommand(AppletContext context)
    {
        var options = new UnitctlOptions(context);
        var session = new UnitctlSession(PlainWriter.Guard(context), options);
        var root = new Command(Declaration.Name, Declaration.Summary)
        {
            JobCommand.Create(session, "start", "Start (activate) one or more units"),
            JobCommand.Create(session, "stop", "Stop (deactivate) one or more units"),
            JobCommand.Create(session, "restart", "Start or restart one or more units"),
            JobCommand.Create(session, "try-restart", "Restart one or more units if active"),
            JobCommand.Create(session, "reload", "Reload one or more units"),
            JobCommand.Create(session, "reload-or-restart", "Reload one or more units if possible, otherwise start or restart"),
            JobCommand.Create(session, "try-reload-or-restart", "If active, reload one or more units, if supported, otherwise restart"),
            KillCommand.Create(session),
            CallCommand.Create(session, "reset-failed", "Reset failed state for one or more units, or all", ArgumentArity.ZeroOrMore),
            StateCommand.Create(session, "is-active", "Check whether units are active", Activities.IsUp, otherwise: 3),
            StateCommand.Create(session, "is-failed", "Check whether units are failed", state => state == Activity.Failed, otherwise: 1),
            CallCommand.Create(session, "status", "Show runtime status of one or more units, or all", ArgumentArity.ZeroOrMore),
            ShowCommand.Create(session),
            CallCommand.Create(session, "cat", "Show files and drop-ins of specified units", ArgumentArity.OneOrMore),
            ListUnitsCommand.Create(session),
            ListCommand.CreateTimers(session),
            ListCommand.CreateSockets(session),
            ListCommand.CreateFiles(session),
            InstallCommand.Create(session, "enable", "Enable one or more unit files", next: "start"),
            InstallCommand.Create(session, "disable", "Disable one or more unit files", next: "stop"),
            InstallCommand.Create(session, "mask", "Mask one or more units: they cannot be started", next: "stop"),
            InstallCommand.Create(session, "unmask", "Unmask one or more units", next: null),
            CallCommand.Create(session, "is-enabled", "Check whether unit files are enabled", ArgumentArity.OneOrMore),
            CallCommand.Create(session, "daemon-reload", "Reload unit files", ArgumentArity.Zero),
            ReexecCommand.Create(session),
            CreatePowerOff(session),
            JournalCommand.Create(session),
            MonitorCommand.Create(session),
            VerifyCommand.Create(session),
        };
        options.AddTo(root);

        // Without a command, list units like systemctl.
        root.SetAction((parsed, cancel) => session.TryAsync(() => ListUnitsCommand.RunAsync(session, parsed, [], cancel)));
        return root;
    }

    private static Command CreatePowerOff(UnitctlSession session)
    {
        var command = new Command("poweroff", "Stop all units, and end unitd; a container ends with it");
        command.SetAction((parsed, cancel) => session.TryAsync(async () =>
        {
            // Send a ping first, so that a missing unitd is reported as an error.
            var unitd = session.Connect(parsed);
            await unitd.CallAsync(new UnitdRequest { Verb = "ping" }, cancel);
            using var step = session.Context.Progress?.Begin(() => "Stopping all units");
            await unitd.ShutDownAsync(session.Context.Time, cancel);
            return ExitCode.Success;
        }));
        return command;
    }
}
