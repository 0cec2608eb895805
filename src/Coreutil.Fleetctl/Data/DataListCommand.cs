using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Data;

/// <summary>Prints a row for each copy of a volume or directory.</summary>
internal static class DataListCommand
{
    public static Command Create(FleetctlSession session)
    {
        var app = new AppOption();
        var snapshots = new Option<bool>("--snapshots") { Description = "List the snapshots instead of the copies" };
        var command = ListCommand.CreateChoosing(
            session, "list", "Show where the units keep their data", "data,machine,state,size,used,units", fieldOfAll: null,
            message => $"Error listing data: {message}",
            parsed => (api, context, request, cancel) =>
                ListAsync(api, context, request, app.Read(parsed), parsed.GetValue(snapshots), cancel));
        command.Add(snapshots);
        command.Add(new Argument<string[]>("[UNIT|DATA...]") { Arity = ArgumentArity.ZeroOrMore });
        app.AddTo(command);
        return command;
    }

    private static async Task<int> ListAsync(
        IFleetApi api, AppletContext context, ListCommand.Request request, string? app, bool isOfSnapshots, CancellationToken cancel)
    {
        var names = await DataNames.ReadAsync(api, app, withSizes: !isOfSnapshots && request.Fields.Split(',').Contains("size"), cancel);
        var now = context.Time.GetUtcNow();
        var columns = new Dictionary<string, Func<DataCopy, string>>
        {
            ["data"] = copy => copy.Data,
            ["machine"] = copy => names.Legend(copy.MachineId, request.IsFull),
            ["host"] = copy => ListCommand.OrDash(names.HostOf(copy.MachineId)),
            ["state"] = copy => copy.State,
            ["size"] = copy => copy.Bytes is { } bytes ? Resources.Size(bytes) : "-",
            ["used"] = copy => copy.InUse ? "in use" : TimeText.Ago(now - copy.LastUsed),
            ["units"] = copy => ListCommand.OrDash(string.Join(',', copy.Users.Select(user => user.Unit))),
            ["app"] = copy => ListCommand.OrDash(string.Join(',', copy.Users.Select(user => user.App).OfType<string>().Distinct())),
        };
        var values = new Dictionary<string, Func<DataCopy, JsonNode?>>
        {
            ["machine"] = copy => copy.MachineId,
            ["size"] = copy => copy.Bytes,
            ["used"] = copy => copy.InUse ? null : ListCommand.OrNull(ListCommand.TimeText(copy.LastUsed)),
            ["units"] = copy => new JsonArray([.. copy.Users.Select(user => ListCommand.OrNull(user.Unit))]),
        };
        var rows = request.Words.Count == 0 ? names.Copies : [.. request.Words.SelectMany(names.Select).Distinct()];
        if (isOfSnapshots)
        {
            return await SnapshotTable.PrintAsync(api, context, request, rows, cancel);
        }

        var withHosts = request with { TerminalColumns = [("host", "machine")] };
        int code = await ListCommand.PrintAsync(context, withHosts, columns, rows, cancel, values);
        await SnapshotTable.AppendAsync(api, context, request, rows, cancel);
        return code;
    }
}
