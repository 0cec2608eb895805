using System.CommandLine;
using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using static Coreutil.Etcd.Rpc.AlarmRequest.Types;

namespace Coreutil.Applets.Etcdctl3.Commands;

/// <summary>The commands alarm, compaction and defrag.</summary>
internal static class UpkeepCommands
{
    private const string Alarm = "Maintenance/Alarm";

    public static Command CreateAlarm() => new("alarm", "list and end alarms")
    {
        new Verb("list", "", "list the alarms", call => call.ShowAsync(Alarm, new AlarmRequest(), AlarmResponse.Parser, Describe)),
        new Verb("disarm", "", "end all alarms", DisarmAsync),
    };

    public static Verb CreateCompaction() => new("compaction", "REVISION", "drop the history before a revision", CompactAsync)
    {
        Flag.Switch("physical", "wait until it has left the disk"),
    };

    public static Verb CreateDefrag() => new("defrag", "", "let each endpoint free unused disk space", DefragmentAsync)
    {
        EndpointCommand.Cluster(),
    };

    private static IEnumerable<string> Describe(AlarmResponse list) =>
        list.Alarms.Select(alarm => $"memberID:{alarm.MemberID} alarm:{TextForm.Name(alarm.Alarm)} ");

    private static async Task DisarmAsync(Call call)
    {
        var ended = new AlarmResponse();
        foreach (var alarm in (await call.AskAsync(Alarm, new AlarmRequest(), AlarmResponse.Parser)).Alarms)
        {
            var request = new AlarmRequest { Action = AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm };
            ended.Alarms.AddRange((await call.AskAsync(Alarm, request, AlarmResponse.Parser)).Alarms);
        }

        call.Print(ended, Describe(ended));
    }

    private static async Task CompactAsync(Call call)
    {
        var request = new CompactionRequest { Revision = call.Given.NumberAt(0, "revision"), Physical = call.Given.IsOn("physical") };
        await call.AskAsync("KV/Compact", request, EmptyResponse.Parser);
        call.Printer.Say($"compacted revision {request.Revision}");
    }

    private static async Task DefragmentAsync(Call call)
    {
        if (await call.AtEachEndpointAsync(RunAsync, endpoint => $"Failed to defragment etcd member[{endpoint}]") is { } failure)
        {
            throw failure;
        }

        async Task RunAsync(string endpoint, RpcClient client)
        {
            await client.CallAsync("Maintenance/Defragment", new EmptyRequest(), call.Cancel);
            call.Printer.Say($"Finished defragmenting etcd member[{endpoint}]");
        }
    }
}
