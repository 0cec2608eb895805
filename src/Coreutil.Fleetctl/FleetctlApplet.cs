using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Settings;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Dashboard;
using Coreutil.Fleetctl.Data;
using Coreutil.Fleetctl.Import;
using Coreutil.Fleetctl.Inspection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Setup;

namespace Coreutil.Fleetctl;

/// <summary>The command line of fleet 1.0. It also accepts the single-dash options of 0.x, which old scripts use.</summary>
public static class FleetctlApplet
{
    private const string Outline = """
        Begin: setup import deploy apps status logs dashboard
        Change an application: secret rollback history scale restart run maintenance destroy
        Find a fault: why exec top forward alerts journal cat retry-certificate
        Data and jobs: data list-timers mark-done
        Machines: list-machines reboot drain undrain rebalance ssh forget-machine adopt
        Single units: list-units list-unit-files start stop submit load unload
        Reaching the cluster: --tunnel --ssh-username --ssh-timeout --known-hosts-file --strict-host-key-checking --endpoint
        $ fleetctl setup --release out/release root@n1,n2,n3 -- --ingress
        $ export FLEETCTL_TUNNEL=root@n1,n2,n3
        $ fleetctl deploy --app shop shop
        $ fleetctl logs --app shop --tail 50 -f
        $ fleetctl setup --release out/release root@n1 --worker n4
        $ docker compose config --format json | fleetctl import --build units
        $ fleetctl deploy --app shop --dry-run --diff shop
        $ fleetctl deploy --app shop-pr-42 --expire 72h --isolated shop
        $ fleetctl logs --app shop --since 12:00 --until 12:05 web
        $ fleetctl secret set shop-key key.txt
        $ fleetctl rollback --app shop
        $ fleetctl maintenance --app shop on
        $ fleetctl scale --app shop web 3
        $ fleetctl exec -it --app shop db psql
        $ fleetctl forward --app shop db 15432
        $ fleetctl data backup --app shop db
        $ fleetctl reboot --if-required --all
        """;

    public static Applet Declaration { get; } = new()
    {
        Name = "fleetctl",
        Summary = "submit, start and watch units over a cluster",
        ManSection = 1,
        KeepsUmask = true,
        CreateCommand = context => CreateCommand(new(context)),
        Style = new FleetctlStyle("fleetctl", FleetVersion.Current) { Outline = new(Outline) },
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
            DashboardCommand.Create(session),
            TopCommand.Create(session),
            ScaleCommand.Create(session),
            DeployCommand.Create(session),
            ImportCommand.Create(session),
            new RemoteSetupCommand(session).Create(),
            AppsCommand.Create(session),
            LiveNames.Create(session),
            HistoryCommand.Create(session),
            RollbackCommand.Create(session),
            MaintenanceCommand.Create(session),
            MarkDoneCommand.Create(session),
            SecretCommand.Create(session),
            RetryCertificateCommand.Create(session),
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
