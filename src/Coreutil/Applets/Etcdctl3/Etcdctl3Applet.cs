using System.CommandLine;
using Coreutil.Applets.Etcdctl3.Commands;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Etcdctl3;

/// <summary>The command line client of etcd 3.5.</summary>
internal static class Etcdctl3Applet
{
    public const string Version = "etcdctl version: 3.5.24\nAPI version: 3.5";

    private const string Name = "etcdctl3";

    public static Applet Declaration { get; } = new()
    {
        Name = Name,
        Summary = "use, back up and copy an etcd cluster through its v3 API",
        ManSection = 1,
        KeepsUmask = true,
        CreateCommand = CreateCommand,
        Style = new Etcdctl3Style(),
    };

    private static Command CreateCommand(AppletContext context)
    {
        var root = new Command(Name, "A command line client for the v3 API of etcd.")
        {
            KeyCommands.CreatePut(),
            KeyCommands.CreateGet(),
            KeyCommands.CreateDelete(),
            TxnCommand.Create(),
            WatchCommand.Create(),
            LeaseCommand.Create(),
            LockCommands.CreateLock(),
            LockCommands.CreateElect(),
            EndpointCommand.Create(),
            MemberCommand.Create(),
            MemberCommand.CreateMoveLeader(),
            UpkeepCommands.CreateAlarm(),
            UpkeepCommands.CreateCompaction(),
            UpkeepCommands.CreateDefrag(),
            SnapshotCommand.Create(),
            CopyCommand.Create(),
            UserCommand.Create(),
            RoleCommand.Create(),
            AuthCommand.Create(),
            new Verb("version", "", "print the version", _ => context.Out.WriteLineAsync(Version)),
            Verb.Missing("check", "use 'endpoint health', or upstream's etcdctl"),
            Verb.Missing("downgrade", "use upstream's etcdctl"),
            Verb.Missing("make-mirror", "'etcdctl3 copy' copies a store once"),
        };
        Option[] output =
        [
            Flag.Text("write-out", "the form of the output: simple, json, fields, table or protobuf", "simple", "-w"),
            Flag.Switch("hex", "print keys and values as hexadecimal bytes"),
        ];
        foreach (var option in ConnectionFlags.Declare().Concat(output))
        {
            option.Recursive = true;
            root.Add(option);
        }

        return root;
    }
}
