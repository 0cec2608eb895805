using System.CommandLine;
using Coreutil.Applets.Etcdctl.Commands;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Etcdctl;

/// <summary>The command line client of etcd 2.3.</summary>
internal static class EtcdctlApplet
{
    public static Applet Declaration { get; } = new()
    {
        Name = "etcdctl",
        Summary = "read, write and watch the keys of an etcd cluster",
        ManSection = 1,
        KeepsUmask = true,
        CreateCommand = CreateCommand,
        Style = new EtcdctlStyle("etcdctl", "2.3.8"),
    };

    private static RootCommand CreateCommand(AppletContext context)
    {
        var session = new EtcdctlSession(context);
        var root = new RootCommand("A simple command line client for etcd.")
        {
            BackupCommand.Create(session),
            ClusterHealthCommand.Create(session),
            MkCommand.Create(session),
            DirectoryCommand.CreateMkdir(session),
            RmCommand.CreateRm(session),
            RmCommand.CreateRmdir(session),
            GetCommand.Create(session),
            LsCommand.Create(session),
            WriteCommand.CreateSet(session),
            DirectoryCommand.CreateSetdir(session),
            WriteCommand.CreateUpdate(session),
            DirectoryCommand.CreateUpdatedir(session),
            WatchCommand.Create(session),
            ExecWatchCommand.Create(session),
            MemberCommand.Create(session),
            ImportCommand.Create(session),
            UserCommand.Create(session),
            RoleCommand.Create(session),
            AuthCommand.Create(session),
            DumpCommand.Create(session),
            LoadCommand.Create(session),
            ImportDataCommand.Create(session),
            EnableV3Command.Create(session),
        };
        root.Subcommands.Add(CompletionCommand.Create(session, root));
        foreach (var option in session.Options.All)
        {
            root.Options.Add(option);
        }

        return root;
    }
}
