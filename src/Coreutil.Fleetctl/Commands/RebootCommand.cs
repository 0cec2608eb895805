using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Begins a reboot and follows it. An interruption does not abort it, because this machine's own shutdown is one.</summary>
internal sealed class RebootCommand(FleetctlSession session)
{
    private const string Advice = "The reboot continues in the cluster. 'fleetctl status' shows it, and 'fleetctl reboot --abort' ends it.";

    private readonly Argument<string[]> _words = new("--all | MACHINE...") { Arity = ArgumentArity.ZeroOrMore };
    private readonly Option<bool> _all = new("--all") { Description = "Reboot every machine that is up" };
    private readonly Option<bool> _ifRequired = new("--if-required") { Description = "Skip the machines that no update asks to reboot" };
    private readonly Option<bool> _yes = new("--yes") { Description = "Accept the outages that the notes name" };
    private readonly Option<bool> _dryRun = new("--dry-run") { Description = "Only show the order and the outages" };
    private readonly Option<bool> _noBlock = new("--no-block") { Description = "Do not wait for the end" };
    private readonly Option<bool> _abort = new("--abort") { Description = "Reboot no further machine" };
    private readonly StopOptions _limits = new("Halt if a machine may not go, or is not healthy again, within this time", "10m");

    private readonly Option<bool> _acceptMissing =
        new("--accept-missing") { Description = "Go on without what an earlier reboot, setup or removal has left down" };

    private readonly Option<bool> _ignoreUnplaced =
        new("--ignore-unplaced") { Description = "The machines run no member of etcd that fleet cannot place" };

    private AppletContext Context => session.Context;

    public Command Create()
    {
        var command = new Command("reboot", "Drain and reboot machines, one at a time")
        {
            _words, _all, _ifRequired, _yes, _acceptMissing, _ignoreUnplaced, _dryRun, _noBlock, _abort,
        };
        _limits.AddTo(command);
        command.SetAction((parsed, cancel) =>
            session.RunAsync(parsed, api => RunAsync(api, parsed, cancel), message => $"Unable to reboot: {message}", cancel));
        return command;
    }

    private async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
    {
        string[] words = parsed.GetRequiredValue(_words);
        bool[] forms = [words.Length > 0, parsed.GetValue(_all), parsed.GetValue(_abort)];
        if (forms.Count(isGiven => isGiven) != 1 || (parsed.GetValue(_abort) && parsed.GetValue(_dryRun)))
        {
            Context.Error.WriteLine("Usage: fleetctl reboot [--if-required] --all | MACHINE...\n       fleetctl reboot --abort");
            return ExitCode.Usage;
        }

        if (parsed.GetValue(_abort))
        {
            await api.Operations.AbortAsync(Operation.LastReboot, cancel);
            Context.Out.WriteLine("Aborted the reboot. A machine that has begun is undrained when it is back.");
            return ExitCode.Success;
        }

        var machines = await api.ListMachinesAsync(cancel);
        var absences = await api.FindAbsencesAsync(cancel);
        var named = words.Select(word => MachineDirectory.Of(machines, absences).Find(word, one => one.Presence == Presence.Present))
            .Select(found => found.Machine?.Id ?? throw new FleetApiException(found.Refusal!));
        var request = new OperationRequest(OperationKind.Reboot)
        {
            Id = Guid.NewGuid().ToString("N"),
            Machines = [.. words.Length > 0 ? named : machines.Select(machine => machine.Id)],
            Limits = _limits.Read(parsed),
            OnlyIfRequired = parsed.GetValue(_ifRequired),
            AcceptsOutages = parsed.GetValue(_yes),
            AcceptsMissing = parsed.GetValue(_acceptMissing),
            IgnoresUnplaced = parsed.GetValue(_ignoreUnplaced),
        };
        machines = machines.AddRange(absences?.Machines.Concat(absences.Away).Select(MachineLegend.EntryOf) ?? []);
        var status = await api.Operations.BeginAsync(request with { IsDryRun = true }, cancel);
        Context.Error.Note(status.Warnings);
        if (status.IsOver && parsed.GetValue(_dryRun))
        {
            var lines = status.Steps.Select(step => $"Would reboot {NameOf(step, machines)}").DefaultIfEmpty("No machine needs a reboot.");
            Context.Out.WriteLine(string.Join('\n', lines));
            return ExitCode.Success;
        }

        // A dry run that is not over has found the reboot that an earlier command began.
        status = status.IsOver ? await api.Operations.BeginAsync(request, cancel) : status;
        bool follows = !parsed.GetValue(_noBlock) && !parsed.GetValue(_dryRun);
        if (follows)
        {
            await FollowAsync(api, status.Id, machines, cancel);
        }
        else
        {
            Context.Out.WriteLine(Advice);
        }

        return ExitCode.Success;
    }

    private async Task FollowAsync(IFleetApi api, string id, ImmutableArray<MachineEntry> machines, CancellationToken cancel)
    {
        // The engine enforces the real limits.
        var follower = new OperationFollower(api, Context, Advice, TimeSpan.FromDays(1))
        {
            OnStep = step => Context.Out.WriteLineAsync(step.Action switch
            {
                StepAction.Reboot => $"Rebooted {NameOf(step, machines)}",
                StepAction.Recover => $"{NameOf(step, machines)} is healthy again",
                StepAction.Move => $"Moved {MoveRun.Describe(step, machines)}",
                _ => $"Skipped {NameOf(step, machines)}: {step.Note}",
            }),
        };
        var end = await follower.FollowAsync(limit => api.Operations.ReadAsync(id, limit), cancel);
        if (end.Reason is { } reason)
        {
            string place = reason.Code == ReasonCode.NotStopped ? "'journalctl -u fleet' on that machine" : "'fleetctl status'";
            throw new FleetApiException(reason.Text) { Advice = $"No further machine reboots. See {place}, then reboot the others." };
        }

        Context.Out.WriteLine("The reboot is done.");
    }

    private static string NameOf(OperationStep step, ImmutableArray<MachineEntry> machines) =>
        MachineLegend.NameOf(step.Machine!, machines.FirstOrDefault(machine => machine.Id == step.Machine)?.Name);
}
