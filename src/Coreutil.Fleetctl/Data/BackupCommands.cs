using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Data;

/// <summary>The commands <c>data backup</c>, <c>verify</c>, <c>restore</c>, <c>move</c> and <c>abort</c>.</summary>
internal static class BackupCommands
{
    public static Command CreateBackup(FleetctlSession session)
    {
        var isForced = new Option<bool>("--force") { Description = "Back up even if the data is empty or has been replaced" };
        var command = new Command("backup", "Take a snapshot of a unit's data now (needs Backup=)") { isForced };
        return Bind(session, command, "backing up", call => call.RunAsync(call.Request(DataRunKind.Backup) with
        {
            IsForced = call.Parsed.GetValue(isForced),
        }));
    }

    public static Command CreateVerify(FleetctlSession session)
    {
        var snapshot = SnapshotOption();
        var command = new Command("verify", "Check that a snapshot can be restored, without touching the unit") { snapshot };
        return Bind(session, command, "verifying", call => call.RunAsync(call.Request(DataRunKind.Verify) with
        {
            Snapshot = call.ReadSnapshot(snapshot),
        }));
    }

    public static Command CreateRestore(FleetctlSession session)
    {
        var snapshot = SnapshotOption();
        var to = new Option<string?>("--to") { Description = "Restore on this machine, and move the unit there" };
        var from = new Option<string?>("--from") { Description = "Restore a snapshot of this other unit (give its full name)" };
        var isForced = new Option<bool>("--force") { Description = "Restore even if the old machine is unreachable: switch it off" };
        var command = new Command("restore", "Restore a snapshot, and set the current files aside") { snapshot, to, from, isForced };
        return Bind(session, command, "restoring", call => call.RunAsync(call.Request(DataRunKind.Restore) with
        {
            Snapshot = call.ReadSnapshot(snapshot),
            MachineId = call.Parsed.GetValue(to) is { } machine ? call.Names.FindMachine(machine) : null,
            Source = call.Parsed.GetValue(from) is { } other ? UnitName.Mangle(other) : null,
            IsForced = call.Parsed.GetValue(isForced),
        }));
    }

    public static Command CreateMove(FleetctlSession session)
    {
        var command = new Command("move", "Move a unit and its data to another machine (needs Backup=)");
        return Bind(session, command, "moving", MoveAsync, usage: "UNIT MACHINE");

        static Task MoveAsync(Call call) =>
            call.RunAsync(call.Request(DataRunKind.Move) with { MachineId = call.Names.FindMachine(call.Words[1]) });
    }

    public static Command CreateAbort(FleetctlSession session) =>
        Bind(session, new("abort", "Cancel a backup, restore or move"), "ending the work on", call => call.Runs.AbortAsync(call.Unit));

    private static Option<string?> SnapshotOption() =>
        new("--snapshot") { Description = "The ID from 'fleetctl data list UNIT' (default: the newest snapshot)" };

    private static Command Bind(FleetctlSession session, Command command, string doing, Func<Call, Task> run, string usage = "UNIT")
    {
        var words = new Argument<string[]>(usage) { Arity = ArgumentArity.ZeroOrMore };
        var app = new AppOption();
        command.Add(words);
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, parsed, cancel), message => $"Error {doing} data: {message}", cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            string[] given = parsed.GetRequiredValue(words);
            if (given.Length != usage.Split(' ').Length)
            {
                await session.Context.Error.WriteLineAsync($"Usage: fleetctl data {command.Name} {usage}");
                return ExitCode.Usage;
            }

            var names = await DataNames.ReadAsync(api, app.Read(parsed), withSizes: false, cancel);
            await run(new(parsed, given, await names.FindUnitAsync(given[0], cancel), names, new(api, session.Context, names, cancel)));
            return ExitCode.Success;
        }
    }

    private sealed record Call(ParseResult Parsed, string[] Words, string Unit, DataNames Names, DataRuns Runs)
    {
        public DataRequest Request(DataRunKind kind) => DataRuns.NewRequest(kind, Unit);

        /// <summary>Returns null for the newest one, which restic calls "latest".</summary>
        public string? ReadSnapshot(Option<string?> option) => Parsed.GetValue(option) is var id and not "latest" ? id : null;

        public Task RunAsync(DataRequest request) => Runs.RunAsync(request);
    }
}
