using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units;

namespace Coreutil.Fleetctl.Data;

/// <summary>Lists, chooses and forgets the copies of volumes and state directories. This command is an addition of coreutil.</summary>
internal static class DataCommand
{
    /// <summary>The engine acts at once, but it may have to be elected first.</summary>
    private static readonly TimeSpan _engineTimeout = TimeSpan.FromMinutes(2);

    public static Command Create(FleetctlSession session) => new("data", "List, back up, restore and move the units' data")
    {
        DataListCommand.Create(session),
        CreateUse(session),
        CreateForget(session),
        BackupCommands.CreateBackup(session),
        BackupCommands.CreateVerify(session),
        new DataRestoreCommand(session).Create(),
        BackupCommands.CreateMove(session),
        BackupCommands.CreateAbort(session),
    };

    private static Command CreateUse(FleetctlSession session)
    {
        var words = new Argument<string[]>("UNIT [MACHINE]") { Arity = ArgumentArity.ZeroOrMore };
        var isEmpty = new Option<bool>("--empty") { Description = "Start with empty data, on a machine that has no copy" };
        var isForced = new Option<bool>("--force") { Description = "Accept files that you have copied yourself, or a superseded copy" };
        var (app, wait) = (new AppOption(), new WaitOptions("their move"));
        var command = new Command("use", "Choose which copy of its data a unit uses, and move the unit there") { words, isEmpty, isForced };
        app.AddTo(command);
        wait.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, parsed, cancel), message => $"Error choosing data: {message}", cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            string[] given = parsed.GetRequiredValue(words);
            if (given.Length != (parsed.GetValue(isEmpty) ? 1 : 2))
            {
                session.Context.Error.WriteLine("Give a unit and a machine, or --empty and a unit");
                return ExitCode.Usage;
            }

            var names = await DataNames.ReadAsync(api, app.Read(parsed), withSizes: false, cancel);
            string unit = await names.FindUnitAsync(given[0], cancel);
            string? machineId = given is [_, var machine] ? names.FindMachine(machine) : null;
            var before = await api.FindStatesAsync(unit, cancel);
            var choice = new DataChoice(unit, machineId, IsEmpty: machineId is null, parsed.GetValue(isForced));
            var made = await new WaitingLine(api, session.Context).SendAsync(() => api.Data.UseDataAsync(choice, cancel), cancel);
            string result = machineId is null ? "begins anew" : $"uses the copy on {names.Legend(machineId, isFull: false)}";
            session.Context.Out.WriteLine($"{unit} {result}. No file was deleted.");
            foreach (string warning in made.Warnings)
            {
                session.Context.Error.WriteLine($"WARNING: {warning}");
            }

            if (made.NeedsNewFile)
            {
                session.Context.Out.WriteLine("Its present file excludes that machine: deploy the new one, and start the unit.");
                return ExitCode.Success;
            }

            // A failure from before the choice is no result of the start that follows it.
            UnitStateEntry[] ended = [.. before.Where(state => state.Activity.IsDown())];
            var policy = wait.Read(parsed);
            if (!await WaitAsync(api, session.Context, unit, ended, policy, cancel))
            {
                return ExitCode.Failure;
            }

            return policy.IsNotWaiting ? ExitCode.Success : await FinalState.JudgeAsync(api, session.Context, [unit], cancel);
        }
    }

    private static Command CreateForget(FleetctlSession session)
    {
        var words = new Argument<string[]>("UNIT|DATA [MACHINE]") { Arity = ArgumentArity.ZeroOrMore };
        var app = new AppOption();
        var command = new Command("forget", "Stop tracking a unit's data, or one copy of it, without deleting files") { words };
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, parsed, cancel), message => $"Error forgetting data: {message}", cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            if (parsed.GetRequiredValue(words) is not { Length: 1 or 2 } given)
            {
                session.Context.Error.WriteLine("Give a unit or a name from 'fleetctl data list', and at most one machine");
                return ExitCode.Usage;
            }

            var names = await DataNames.ReadAsync(api, app.Read(parsed), withSizes: false, cancel);
            string name = names.Copies.Any(copy => copy.Data == given[0]) ? given[0] : await names.FindUnitAsync(given[0], cancel);
            string? machineId = given is [_, var machine] ? names.FindMachine(machine) : null;
            foreach (var copy in await api.Data.ForgetDataAsync(new(name, machineId), cancel))
            {
                string legend = names.Legend(copy.MachineId, isFull: false);
                session.Context.Out.WriteLine($"Forgot {copy.Data} on {legend}. Its files stay there.");
            }

            return ExitCode.Success;
        }
    }

    /// <summary>Returns true when the unit has its desired state on the chosen copy.</summary>
    private static async Task<bool> WaitAsync(
        IFleetApi api, AppletContext context, string name, UnitStateEntry[] ended, WaitPolicy policy, CancellationToken cancel)
    {
        if (policy.IsNotWaiting || await api.FindUnitAsync(name, cancel) is not { DesiredState: not "inactive" } wanted)
        {
            return true;
        }

        await new OperationWatch(context, $"The choice is recorded: see {Hint.Of("why", name)}.").UntilAsync(
            limit => api.Data.ListDataAsync(withSizes: false, limit),
            copies => copies.Any(IsStillUsed) ? $"no engine has taken {name} from its old copy" : null,
            _engineTimeout,
            cancel);
        var warnings = new DataWarnings(api, context);
        var waiter = new UnitWaiter(api, context);
        if (await warnings.TellAsync([name], cancel) is not [] || !await waiter.TryAllAsync([name], ReachAsync, cancel))
        {
            return false;
        }

        await warnings.TellAsync([name], cancel);
        return (await api.Data.ListDataNoticesAsync(cancel)).All(notice => notice.Unit != name);

        bool IsStillUsed(DataCopy copy) => copy is { State: DataCopy.Older, InUse: true } && copy.Users.Any(user => user.Unit == name);

        async Task ReachAsync(string unit)
        {
            var placed = await waiter.WaitForStateAsync(unit, wanted.DesiredState, policy, cancel);
            if (placed is { DesiredState: "launched", MachineId: { } machineId })
            {
                await waiter.WaitForStartAsync(placed, machineId, Array.Find(ended, state => state.MachineId == machineId), policy, cancel);
            }
        }
    }
}
