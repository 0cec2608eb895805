using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>
/// Declares that a lost machine will not come back. Its units may then move, even if the engine waits because many machines vanished. This command is an
/// addition of coreutil.
/// </summary>
internal static class ForgetMachineCommand
{
    private const string NotOurs = "This fleetd cannot forget machines: it is not coreutil's";

    public static Command Create(FleetctlSession session)
    {
        var machines = new Argument<string[]>("MACHINE...") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("forget-machine", "Allow the units of lost machines to move") { machines };
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, parsed.GetRequiredValue(machines), cancel),
            message => $"Error forgetting machine: {message}",
            cancel));
        return command;
    }

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, IReadOnlyList<string> machines, CancellationToken cancel)
    {
        if (machines.Count == 0)
        {
            await context.Error.WriteLineAsync("One machine must be provided".AsMemory(), cancel);
            return ExitCode.Usage;
        }

        var alive = await api.ListMachinesAsync(cancel);
        var lost = await api.FindAbsencesAsync(cancel);
        var known = MachineDirectory.Of(alive, lost);
        int code = ExitCode.Success;
        foreach (string word in machines)
        {
            var found = known.Find(word, machine => machine.Presence == Presence.Lost);
            string? refusal = found.Candidates switch
            {
                _ when lost is null => NotOurs,
                [] or [{ Presence: Presence.Away, IsDrained: false }] =>
                    $"Machine {word} is not among the lost machines: see 'fleetctl list-machines --all'",
                [{ Presence: Presence.Present } present] => $"Machine {present.Id} is alive: stop its fleetd",
                [var one] => await api.ForgetMachineAsync(one.Id, cancel) ? null : NotOurs,
                _ => $"Error forgetting machine: {found.Refusal}",
            };
            if (refusal is null)
            {
                await context.Out.WriteLineAsync($"Forgot machine {found.Candidates[0].Id}".AsMemory(), cancel);
            }
            else
            {
                await context.Error.WriteLineAsync(refusal.AsMemory(), cancel);
                code = ExitCode.Failure;
            }
        }

        return code;
    }
}
