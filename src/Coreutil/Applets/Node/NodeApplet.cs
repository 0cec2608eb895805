using System.CommandLine;
using System.Net;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.Node;

/// <summary>Runs etcd, fleetd and confd in one process, for a single machine or for a first test.</summary>
internal static class NodeApplet
{
    public static Applet Declaration { get; } = new()
    {
        Name = "node",
        Summary = "etcd, fleetd and confd in one process",
        ManSection = 8,
        CreateCommand = CreateCommand,
    };

    private static Command CreateCommand(AppletContext context)
    {
        var data = new Option<string>("--data-dir") { Description = "where everything is kept", DefaultValueFactory = _ => "node", Recursive = true };
        var name = new Option<string>("--name") { Description = "name of the store's member (default: the host's)", DefaultValueFactory = _ => System.Environment.MachineName };
        var member = new MemberOptions(Declaration.Name);
        var port = new Option<int>("--port")
        {
            Description = "port of the store; the next three are for other members (default: 2379, and 4001 for old clients)",
            DefaultValueFactory = _ => ClusterMember.DefaultPort,
        };
        var listen = new Option<string[]>("--listen")
        {
            Description = "let other machines or containers reach the store at this address of the machine, too (may be repeated)",
            AllowMultipleArgumentsPerToken = true,
        };
        var confdir = new Option<string>("--confdir") { Description = "templates to render: holds conf.d and templates" };
        var leaves = new Option<bool>("--leave-running") { Description = "at the end leave units and their supervisor running" };
        var worker = MemberOptions.CreateWorker();
        var invite = new Command("invite", "print the command that adds another machine to this node's cluster") { worker };
        var output = new Fleetctl.Lists.OutputOption();
        output.AddTo(invite);
        invite.SetAction((parsed, cancel) =>
            InviteCommand.RunAsync(context, DirectoryOf(parsed), parsed.GetValue(worker), cancel, output.IsJson(parsed)));
        var backups = new NodeBackupCommands(context, Declaration.Name, DirectoryOf);
        var root = new Command(Declaration.Name, Declaration.Summary)
        {
            data, name, member.Address, port, listen, member.Join, member.Token, member.Force, confdir, member.Metadata, member.Metrics,
            member.Group, member.EnableV3, member.Wait, member.ClosePorts, member.AllowPorts, member.Network, leaves, invite,
            new TokenCommand(context, Declaration.Name, FindPlace, parsed => NodeRequest.CommandFor(DirectoryOf(parsed))).Create(),
            LeaveCommand.Create(context, Declaration.Name, FindPlace),
            CheckCommand.Create(context, Declaration.Name, FindChecks),
            RemoveCommand.Create(context, Declaration.Name, FindPlace),
            ListCommand.Create(context, Declaration.Name, FindPlace),
            backups.CreateBackup(),
            backups.CreateRestore(),
        };
        member.Ingress.All.ToList().ForEach(root.Add);
        root.SetAction(async (parsed, cancel) =>
        {
            string directory = DirectoryOf(parsed);
            if (member.TryRead(parsed, context, isRestart: NodeRequest.HasRunIn(directory)) is not { } choices)
            {
                return ExitCode.Usage;
            }

            if (choices is { IsForced: true, Join: null })
            {
                Report("--force goes with --join");
                return ExitCode.Usage;
            }

            var open = new List<IPAddress>();
            foreach (string other in parsed.GetValue(listen) ?? [])
            {
                if (!IPAddress.TryParse(other, out var further))
                {
                    context.Error.WriteLine($"node: --listen {other} is no IP address");
                    return ExitCode.Usage;
                }

                open.Add(further);
            }

            if (parsed.GetValue(port) is < 1 or > ClusterMember.LastPort)
            {
                context.Error.WriteLine($"node: --port {parsed.GetValue(port)} is not between 1 and {ClusterMember.LastPort}");
                return ExitCode.Usage;
            }

            try
            {
                choices = await JoinSteps.WaitForNetworkAsync(choices, new(directory), Report, context.Time, cancel);
            }
            catch (OperationCanceledException) when (cancel.IsCancellationRequested)
            {
                return ExitCode.Success;
            }

            var request = new NodeRequest
            {
                DataDirectory = directory,
                Member = new()
                {
                    Name = parsed.GetRequiredValue(name),
                    Address = choices.FindAddress(new(directory)),
                    Port = parsed.GetValue(port),
                    RootSocket = NodeRequest.RootSocketIn(directory),
                },
                Join = choices.Join,
                IsForced = choices.IsForced,
                EnablesV3 = choices.EnablesV3,
                Ports = choices.Ports,
                Metrics = choices.Metrics is { Length: > 0 } metrics ? IPEndPoint.Parse(metrics) : null,
                Ingress = IngressConfig.Of(choices.Ingress),
                Group = choices.Group is { Length: > 0 } group ? group : null,
                ListenAddresses = [.. open],
                ConfigDirectory = parsed.GetValue(confdir) is { } templates ? Path.GetFullPath(templates) : null,
                Metadata = choices.Metadata ?? "",
                LeavesRunning = parsed.GetValue(leaves),
            };
            if (!request.Ingress.IsEnabled && IngressConfig.FindUnused(choices.Ingress) is { } unused)
            {
                context.Error.WriteLine($"node: note: {unused}");
            }

            return await NodeCommand.RunAsync(context, request, cancel);
        });
        return root;

        string DirectoryOf(ParseResult parsed) => Path.GetFullPath(parsed.GetRequiredValue(data));

        void Report(string line) => context.Error.WriteLine($"node: {line}");

        Task<MachineChecks> FindChecks(ParseResult parsed, CancellationToken cancel) =>
            Task.FromResult(NodeMember.ChecksOf(DirectoryOf(parsed), context.Time));

        ClusterPlace FindPlace(ParseResult parsed) => NodeRequest.PlaceIn(DirectoryOf(parsed));
    }
}
