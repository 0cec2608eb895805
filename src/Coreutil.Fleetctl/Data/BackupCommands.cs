using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Data;

/// <summary>The commands <c>data backup</c>, <c>verify</c>, <c>move</c> and <c>abort</c>.</summary>
internal static class BackupCommands
{
    public static Command CreateBackup(FleetctlSession session)
    {
        var isForced = new Option<bool>("--force") { Description = "Back up even if the data is empty or has been replaced" };
        var repairs = new Option<bool>("--repair") { Description = "Upload again what the store has lost, and check all its data" };
        var forgets = new Option<bool>("--forget-damaged") { Description = "With --repair: delete the snapshots that still lack files" };
        var expires = new Option<bool>("--expire") { Description = "Apply the present BackupKeep= also to snapshots with a longer one" };
        var command = new Command("backup", "Take a snapshot of a unit's data now (needs Backup=)") { isForced, repairs, forgets, expires };
        var output = new OutputOption();
        return Bind(session, command, "backing up", BackUpAsync, output: output);

        async Task BackUpAsync(Call call)
        {
            var run = await call.Runs.RunAsync(ReadRequest(call));
            var snapshot = run.Steps.Select(step => step.Result?.Snapshot).LastOrDefault(one => one is not null);
            var result = new JsonObject
            {
                ["unit"] = call.Unit,
                ["snapshot"] = snapshot?.Id,
                ["time"] = ListCommand.TimeText(snapshot?.Time),
                ["files"] = snapshot?.Files,
                ["bytes"] = snapshot?.Bytes,
            };
            await session.Context.Out.WriteAsync(output.IsJson(call.Parsed) ? $"{result.ToJsonString()}\n" : "");
        }

        DataRequest ReadRequest(Call call) => call.Request(DataRunKind.Backup) with
        {
            IsForced = call.Parsed.GetValue(isForced),
            Options = new()
            {
                Repairs = call.Parsed.GetValue(repairs),
                ForgetsDamaged = call.Parsed.GetValue(forgets),
                Expires = call.Parsed.GetValue(expires),
            },
        };
    }

    public static Command CreateVerify(FleetctlSession session)
    {
        var snapshot = new SnapshotOption();
        var isSample = new Option<bool>("--sample") { Description = "Only check the repository and a sample of its data, as each week" };
        var command = new Command("verify", "Check that a snapshot can be restored, without touching the unit") { snapshot, isSample };
        return Bind(session, command, "verifying", call => call.RunAsync(call.Request(DataRunKind.Verify) with
        {
            Snapshot = snapshot.Read(call.Parsed),
            Options = new() { IsSample = call.Parsed.GetValue(isSample) },
        }));
    }

    public static Command CreateMove(FleetctlSession session)
    {
        var isForced = new Option<bool>("--force") { Description = "Leave files outside the backup behind, and set unknown ones aside" };
        var command = new Command("move", "Move a unit and its data to another machine (needs Backup=)") { isForced };
        return Bind(session, command, "moving", MoveAsync, usage: "UNIT MACHINE");

        Task MoveAsync(Call call) => call.RunAsync(call.Request(DataRunKind.Move) with
        {
            MachineId = call.Names.FindMachine(call.Words[1]),
            IsForced = call.Parsed.GetValue(isForced),
        });
    }

    public static Command CreateAbort(FleetctlSession session) =>
        Bind(session, new("abort", "Cancel a backup, restore or move"), "ending the work on", call => call.Runs.AbortAsync(call.Unit));

    private static Command Bind(
        FleetctlSession session, Command command, string doing, Func<Call, Task> run, string usage = "UNIT", OutputOption? output = null)
    {
        var words = new Argument<string[]>(usage) { Arity = ArgumentArity.ZeroOrMore };
        var app = new AppOption();
        command.Add(words);
        app.AddTo(command);
        output?.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, parsed, cancel), message => $"Error {doing} data: {message}", cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            string[] given = parsed.GetRequiredValue(words);
            if (given.Length != usage.Split(' ').Length)
            {
                session.Context.Error.WriteLine($"Usage: fleetctl data {command.Name} {usage}");
                return ExitCode.Usage;
            }

            var names = await DataNames.ReadAsync(api, app.Read(parsed), withSizes: false, cancel);
            var context = output?.ForMessages(parsed, session.Context) ?? session.Context;
            await run(new(parsed, given, await names.FindUnitAsync(given[0], cancel), names, new(api, context, names, cancel)));
            return ExitCode.Success;
        }
    }

    private sealed record Call(ParseResult Parsed, string[] Words, string Unit, DataNames Names, DataRuns Runs)
    {
        public DataRequest Request(DataRunKind kind) => DataRuns.NewRequest(kind, Unit);

        public Task<DataRun> RunAsync(DataRequest request) => Runs.RunAsync(request);
    }
}
