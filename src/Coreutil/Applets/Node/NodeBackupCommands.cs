using System.CommandLine;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Node;

/// <summary>The backup of a running node, and the restore of a stopped one.</summary>
/// <param name="findDirectory">Returns the data directory.</param>
internal sealed class NodeBackupCommands(AppletContext context, string applet, Func<ParseResult, string> findDirectory)
{
    private readonly MemberOptions _member = new(applet);
    private readonly Option<string> _name = new("--name") { Description = "name of the store's member (default: the host's)" };
    private readonly Option<int?> _port = new("--port") { Description = "the node's --port (default: that of its last start, or 2379)" };

    public Command CreateBackup() => BackupCommand.Create(
        context, applet, "backups in the data directory",
        (steps, parsed, directory, cancel) => steps.RunForNodeAsync(ReadNode(parsed, new(null, null, null)), directory, cancel));

    public Command CreateRestore()
    {
        var restore = new RestoreCommand(context, applet);
        var command = restore.Create(_name, _member.Address, _port);
        command.SetAction(async (parsed, cancel) =>
        {
            if (parsed.GetValue(_port) is < 1 or > ClusterMember.LastPort)
            {
                context.Error.WriteLine(
                    $"{applet}: --port {parsed.GetValue(_port)} is not between 1 and {ClusterMember.LastPort}");
                return ExitCode.Usage;
            }

            return _member.TryRead(parsed, context) is { } choices
                ? await ClusterCommand.TryAsync(context, applet, () => RunAsync(parsed, choices, cancel), cancel)
                : ExitCode.Usage;
        });
        return command;

        async Task RunAsync(ParseResult parsed, MemberChoices choices, CancellationToken cancel)
        {
            var node = ReadNode(parsed, choices);
            var plan = await restore.Begin(restore.Read(parsed)).RunForNodeAsync(node, hasAddress: choices.Address is not null, cancel);
            await restore.PrintAsync(plan, hasMember: true);
            context.Out.WriteLine($"Start the node with --data-dir {node.DataDirectory}, and without --join.");
        }
    }

    private NodeRequest ReadNode(ParseResult parsed, MemberChoices choices)
    {
        string directory = findDirectory(parsed);
        var files = new ClusterDirectory(directory);
        return new()
        {
            DataDirectory = directory,
            Member = new()
            {
                Name = parsed.GetValue(_name) ?? Environment.MachineName,
                Address = choices.FindPresentAddress(files),
                Port = parsed.GetValue(_port) ?? files.Roster?.Own.Port ?? ClusterMember.DefaultPort,
                RootSocket = NodeRequest.RootSocketIn(directory),
            },
        };
    }
}
