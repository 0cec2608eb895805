using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Data;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>The commands drain, undrain and rebalance. They are additions of coreutil.</summary>
internal sealed class MoveCommands(IFleetApi api, AppletContext context, ImmutableArray<MachineEntry> machines, CancellationToken cancel)
{
    public static Command CreateDrain(FleetctlSession session)
    {
        var (words, isDryRun, limits) = (MachineArgument(), DryRunOption(), new StopOptions());
        var isSurge = new Option<bool>("--surge") { Description = "Start an extra instance of a template before one moves" };
        var command = new Command("drain", "Move all units away from machines, and keep new ones away") { words, isDryRun, isSurge };
        var withData = new Option<bool>("--with-data") { Description = "Also move units that have Backup=, together with their data" };
        command.Add(withData);
        limits.AddTo(command);
        return Bind(
            session,
            command,
            (moves, parsed) => moves.DrainAsync(
                parsed.GetRequiredValue(words),
                parsed.GetValue(isDryRun),
                parsed.GetValue(withData),
                limits.Read(parsed) with { IsSurge = parsed.GetValue(isSurge) }));
    }

    public static Command CreateUndrain(FleetctlSession session)
    {
        var words = MachineArgument();
        return Bind(session, new("undrain", "Let drained machines take units again") { words }, (moves, parsed) => moves.UndrainAsync(parsed.GetRequiredValue(words)));
    }

    public static Command CreateRebalance(FleetctlSession session)
    {
        var most = new Option<int?>("--max") { Description = "Make at most this many moves" };
        var (isDryRun, limits) = (DryRunOption(), new StopOptions());
        var command = new Command("rebalance", "Spread services, and even out the units of the machines") { isDryRun, most };
        limits.AddTo(command);
        return Bind(
            session,
            command,
            (moves, parsed) => moves.RebalanceAsync(parsed.GetValue(most) ?? int.MaxValue, parsed.GetValue(isDryRun), limits.Read(parsed)));
    }

    private static Argument<string[]> MachineArgument() => new("MACHINE...") { Arity = ArgumentArity.ZeroOrMore };

    private static Option<bool> DryRunOption() => new("--dry-run") { Description = "Only show the planned moves" };

    private static Command Bind(FleetctlSession session, Command command, Func<MoveCommands, ParseResult, Task<int>> run)
    {
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            async api => await run(new(api, session.Context, await api.ListMachinesAsync(cancel), cancel), parsed),
            message => $"Unable to {command.Name}: {message}",
            cancel));
        return command;
    }

    private async Task<int> DrainAsync(string[] words, bool isDryRun, bool withData, StopLimits limits)
    {
        string[] ids = await FindMachinesAsync(words, machine => machine.Presence == Presence.Present);
        if (limits.IsSurge)
        {
            await TellExtrasAsync(ids, limits);
        }

        var moved = withData ? await DataEvacuation.RunAsync(api, context, ids, isDryRun, cancel) : [];
        if (isDryRun)
        {
            var report = await api.Operations.PlanMovesAsync(ids, int.MaxValue, limits.MaxUnavailable, cancel);
            report = report with { Stays = report.Stays.RemoveAll(stay => moved.Contains(stay.Unit)) };
            await TellPlanAsync(report);
            context.Error.Note(moved.Count == 0 ? report.Warnings : await ListOutagesAsync(ids, [.. moved]));
            context.Error.Note(report.Notes);
            await TellStaysAsync(report.Stays.Select(stay => OperationStep.Skip(stay.Unit, stay.Reason)));
            return MoveStatus.WhyNotEmpty(report) is { } left ? throw new FleetApiException(left.Text) : ExitCode.Success;
        }

        var status = await Follow(limits).DrainAsync(ids);
        await TellStaysAsync(status.Steps);
        if (status.Reason is { Code: ReasonCode.MachineLost, Machine: { } lost })
        {
            throw new FleetApiException($"{Legend(lost)} {MoveStatus.LostText}")
            {
                Advice = "Switch the machine off, or drain it again when it is back.",
            };
        }

        if (status.Reason is { } reason)
        {
            throw new FleetApiException(reason.Text) { Advice = "They move as soon as they can. 'fleetctl undrain' ends the drain." };
        }

        foreach (string id in ids)
        {
            await context.Out.WriteLineAsync($"Drained {Legend(id)}");
        }

        return ExitCode.Success;
    }

    /// <summary>Returns what is down while the machines are off, although these units have left with their data.</summary>
    private async Task<string[]?> ListOutagesAsync(string[] ids, string[] moved) =>
        (await api.Operations.BeginAsync(new(OperationKind.Drain) { Machines = ids, Units = moved, IsDryRun = true }, cancel)).Warnings;

    private async Task TellExtrasAsync(string[] ids, StopLimits limits)
    {
        var plan = await api.Operations.BeginAsync(new(OperationKind.Drain) { Machines = ids, Limits = limits, IsDryRun = true }, cancel);
        foreach (var move in plan.Steps)
        {
            if (move.Extra is null)
            {
                context.Error.WriteLine($"{move.Unit} is no healthy instance of a service template, so it gets no extra instance.");
                continue;
            }

            context.Out.WriteLine($"An extra instance serves while {move.Unit} moves.");
        }
    }

    private async Task TellStaysAsync(IEnumerable<OperationStep> steps)
    {
        foreach (var stay in steps.Where(step => step.Action == StepAction.Skip))
        {
            await context.Error.WriteLineAsync($"{stay.Unit} stays: {stay.Note}");
        }
    }

    private async Task<int> UndrainAsync(string[] words)
    {
        foreach (string id in await FindMachinesAsync(words, machine => machine.IsDrained))
        {
            await api.Operations.UndrainAsync(id, cancel);
            await context.Out.WriteLineAsync($"Undrained {Legend(id)}");
        }

        return ExitCode.Success;
    }

    private async Task<int> RebalanceAsync(int most, bool isDryRun, StopLimits limits)
    {
        if (most < 1)
        {
            throw new FleetApiException("--max must be at least 1");
        }

        if (isDryRun && await api.Operations.PlanMovesAsync([], most, limits.MaxUnavailable, cancel) is { Planned.IsEmpty: false } plan)
        {
            await TellPlanAsync(plan);
            return ExitCode.Success;
        }

        int made = isDryRun ? 0 : await Follow(limits).RebalanceAsync(most);
        await context.Out.WriteLineAsync(made == most ? $"Stopped at --max {most}." : "No further move improves the balance.");
        return ExitCode.Success;
    }

    private MoveRun Follow(StopLimits limits) => new(api, context, machines, limits, cancel);

    /// <summary>A drained machine may be switched off.</summary>
    private async Task<string[]> FindMachinesAsync(string[] words, Func<KnownMachine, bool> isPreferred)
    {
        var known = MachineDirectory.Of(machines, await api.FindAbsencesAsync(cancel));
        return words.Length == 0
            ? throw new FleetApiException("no machine given: see 'fleetctl list-machines'")
            : [.. words.Select(word => IdOf(known.Find(word, isPreferred))).Distinct()];

        static string IdOf(MachineMatch found) => found.Machine switch
        {
            null => throw new FleetApiException(found.Refusal!),
            { Presence: not Presence.Present, IsDrained: false } => throw new FleetApiException(
                $"the machine {found.Text} is neither up nor drained: see 'fleetctl list-machines --all'"),
            var machine => machine.Id,
        };
    }

    private async Task TellPlanAsync(MoveReport report)
    {
        foreach (var move in report.Planned)
        {
            await context.Out.WriteLineAsync($"Would move {MoveRun.Describe(move.AsStep(), machines)}");
            await new DataWarnings(api, context).TellLeftAsync(move.Units, Legend(move.From), cancel);
        }

        if (report is { Planned.IsEmpty: false, Waiting: { } reason })
        {
            await context.Error.WriteLineAsync($"The first move would wait, because {reason}");
        }
    }

    private string Legend(string id) => MachineLegend.Of(id, machines, isFull: false);
}
