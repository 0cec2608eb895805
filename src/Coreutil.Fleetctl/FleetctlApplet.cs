using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Settings;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Data;
using Coreutil.Fleetctl.Import;
using Coreutil.Fleetctl.Inspection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl;

/// <summary>The command line of fleet 1.0. It also accepts the single-dash options of 0.x, which old scripts use.</summary>
public static class FleetctlApplet
{
    public static Applet Declaration { get; } = new()
    {
        Name = "fleetctl",
        Summary = "submit, start and watch units over a cluster",
        ManSection = 1,
        CreateCommand = context => CreateCommand(new(context)),
        Style = new FleetctlStyle("fleetctl", FleetVersion.Current),
        IsInstalled = true,
        WrapsMessages = true,
    };

    internal static RootCommand CreateCommand(FleetctlSession session)
    {
        var root = new RootCommand("fleetctl is a command-line interface to fleet, the cluster-wide CoreOS init system.")
        {
            TargetCommand.CreateSubmit(session),
            TargetCommand.CreateLoad(session),
            TargetCommand.CreateStart(session),
            ReverseCommand.CreateStop(session),
            ReverseCommand.CreateUnload(session),
            DestroyCommand.Create(session),
            ListMachinesCommand.Create(session),
            ListUnitsCommand.Create(session),
            ListUnitFilesCommand.Create(session),
            CatCommand.Create(session),
            StatusCommand.Create(session),
            AlertsCommand.Create(session),
            JournalCommand.Create(session),
            LogsCommand.Create(session),
            ExecCommand.Create(session),
            ForwardCommand.Create(session),
            TopCommand.Create(session),
            ScaleCommand.Create(session),
            DeployCommand.Create(session),
            ImportCommand.Create(session),
            HistoryCommand.Create(session),
            RollbackCommand.Create(session),
            MarkDoneCommand.Create(session),
            SecretCommand.Create(session),
            DataCommand.Create(session),
            RunCommand.Create(session),
            ListTimersCommand.Create(session),
            MoveCommands.CreateDrain(session),
            MoveCommands.CreateUndrain(session),
            MoveCommands.CreateRebalance(session),
            new RebootCommand(session).Create(),
            RestartCommand.Create(session),
            SshCommand.Create(session),
            FdForwardCommand.Create(session),
            VerifyCommand.Create(session),
            WhyCommand.Create(session),
            ForgetMachineCommand.Create(session),
            AdoptCommand.Create(session),
            new Command("help", "Help about any command"),
            new Command("version", "Print the version and exit"),
        };
        foreach (var option in session.Options)
        {
            option.Recursive = true;
            root.Add(option);
        }

        return root;
    }
}
