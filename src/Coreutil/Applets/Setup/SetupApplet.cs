using System.CommandLine;
using System.Globalization;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Setup.Options;

namespace Coreutil.Applets.Setup;

/// <summary>Installs etcd, fleet and confd as services of systemd, and makes several machines one cluster.</summary>
internal static class SetupApplet
{
    private const int MostMachines = 8;
    private const int MostWorkers = 100;

    public static Applet Declaration { get; } = new()
    {
        Name = "setup",
        Summary = "install etcd, fleet and confd as services that start at boot",
        ManSection = 8,
        CreateCommand = CreateCommand,
        Style = CommandLineStyle.ModernWith(new("""
            Common options: --ingress --acme-email --backup --fence --address --group
            Joining and upgrading: --join --token --network --wait --force --rolling --accept-missing
            The ingress: --ingress-ports --ingress-trusted-proxies --ingress-proxy-protocol --ingress-log --acme-url
            The ports of units: --private-ports --private-ports-allow
            An existing etcd 3: --etcd --etcd-ca-file --etcd-cert-file --etcd-key-file --etcd-user --etcd-password-file
            Machines: list check invite token remove leave downgrade
            Backups: backup restore
            $ coreutil setup --ingress --acme-email you@example.com
            $ coreutil setup invite --machines 2
            $ fleetctl setup --release out/release root@n1 root@n2 root@n3 -- --ingress
            """)),
    };

    private static Command CreateCommand(AppletContext context)
    {
        var member = new MemberOptions(Declaration.Name);
        var etcd = new EtcdOptions();
        member.Force.Description = $"restart etcd even if that costs the quorum; {member.Force.Description}";
        var own = new SetupOptions();
        var root = new Command(Declaration.Name, Declaration.Summary)
        {
            member.Join, member.Token, member.Force, member.Address, member.Metadata, member.Metrics, member.Group, member.EnableV3,
            member.Wait, member.ClosePorts, member.AllowPorts, member.Network,
            CreateInvite(context),
            new TokenCommand(context, Declaration.Name, FindPlace, _ => "coreutil setup").Create(),
            LeaveCommand.Create(context, Declaration.Name, FindPlace),
            CheckCommand.Create(context, Declaration.Name, FindChecksAsync),
            RemoveCommand.Create(context, Declaration.Name, FindPlace),
            ListCommand.Create(context, Declaration.Name, FindPlace),
            BackupCommand.Create(context, Declaration.Name, BackupSteps.SetupDirectory, BackUpAsync, canRepair: true),
            RestoreSetupCommand.Create(context, Declaration.Name),
            DowngradeCommand.Create(context, Declaration.Name),
        };
        Array.ForEach([.. own.All, .. etcd.All], root.Add);
        member.Ingress.All.ToList().ForEach(root.Add);
        root.SetAction(async (parsed, cancel) => member.TryRead(parsed, context) is { } choices
            ? await TryAsync(context, () => SetUpAsync(choices, parsed, cancel), cancel)
            : ExitCode.Usage);
        return root;

        Task<MachineChecks> FindChecksAsync(ParseResult parsed, CancellationToken cancel)
        {
            Requirements.Check();
            return LocalCluster.FindChecksAsync(context.Time, cancel);
        }

        Task SetUpAsync(MemberChoices choices, ParseResult parsed, CancellationToken cancel) => SetupCommand.RunAsync(
            context, Complete(choices, parsed), parsed.GetValue(own.Backup), parsed.GetValue(own.Rolling),
            parsed.GetValue(own.AcceptMissing), cancel);

        MemberChoices Complete(MemberChoices choices, ParseResult parsed)
        {
            if (own.FindError(parsed) is { } error)
            {
                throw new WrongOptionException(error);
            }

            return choices with
            {
                Etcd = etcd.Read(parsed),
                Bridges = parsed.GetValue(own.Bridges),
                Fences = MachineOptions.ReadSwitch(parsed, own.Fence),
            };
        }
    }

    private static Command CreateInvite(AppletContext context)
    {
        var machines = new Option<int>("--machines") { Description = "how many machines to invite", DefaultValueFactory = _ => 1 };
        var worker = MemberOptions.CreateWorker();
        var etcd = new EtcdOptions();
        var invite =
            new Command("invite", "print the command that adds another machine, and wait until it has joined") { machines, worker };
        Array.ForEach(etcd.Credentials, invite.Add);
        var output = new Fleetctl.Lists.OutputOption();
        output.AddTo(invite);
        invite.SetAction(async (parsed, cancel) =>
        {
            int count = parsed.GetValue(machines);
            bool isWorker = parsed.GetValue(worker);
            int most = isWorker ? MostWorkers : MostMachines;
            if (count < 1 || count > most)
            {
                context.Error.WriteLine(
                    string.Create(CultureInfo.InvariantCulture, $"setup: --machines {count} is not between 1 and {most}"));
                return ExitCode.Usage;
            }

            return await TryAsync(
                context, () => InviteCommand.RunAsync(context, count, isWorker, etcd.Read(parsed), output.IsJson(parsed), cancel), cancel);
        });
        return invite;
    }

    private static Task<BackupResult> BackUpAsync(BackupSteps steps, ParseResult parsed, string? directory, CancellationToken cancel)
    {
        FindPlace(parsed);
        return steps.RunForSetupAsync(directory, cancel);
    }

    private static ClusterPlace FindPlace(ParseResult parsed)
    {
        Requirements.Check();
        return LocalCluster.Find();
    }

    private static Task<int> TryAsync(AppletContext context, Func<Task> run, CancellationToken cancel)
    {
        return ClusterCommand.TryAsync(context, Declaration.Name, RunAsRootAsync, cancel);

        Task RunAsRootAsync()
        {
            Requirements.Check();
            return run();
        }
    }
}
