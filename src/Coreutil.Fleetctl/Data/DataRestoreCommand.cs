using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Data;

/// <summary>The command <c>data restore</c>: for one unit, for single files, or for all units of lost machines.</summary>
internal sealed class DataRestoreCommand(FleetctlSession session)
{
    private readonly Argument<string[]> _words = new("UNIT | --lost [MACHINE...]") { Arity = ArgumentArity.ZeroOrMore };
    private readonly AppOption _app = new();
    private readonly SnapshotOption _snapshot = new();
    private readonly Option<string?> _to = new("--to") { Description = "Restore on this machine, and move the unit there" };
    private readonly Option<string?> _from = new("--from") { Description = "Restore a snapshot of this other unit (give its full name)" };
    private readonly Option<string?> _cluster = new("--cluster") { Description = "Take the newest snapshot of this other cluster" };
    private readonly Option<bool> _force = new("--force") { Description = "Restore even if the old machine is unreachable: switch it off" };
    private readonly Option<bool> _lost = new("--lost") { Description = "Restore the units of removed, forgotten or named machines" };
    private readonly Option<bool> _inPlace = new("--in-place") { Description = "Delete the current files once the snapshot has been read" };
    private readonly Option<string?> _path = new("--path") { Description = "Fetch only this file or directory, and stop nothing" };
    private readonly Option<string?> _into = new("--into") { Description = "The directory for --path, on the unit's machine or on --to" };

    public Command Create()
    {
        var command = new Command("restore", "Restore a snapshot, and set the current files aside")
        {
            _snapshot, _to, _from, _cluster, _force, _lost, _inPlace, _path, _into, _words,
        };
        _app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, parsed, cancel), message => $"Error restoring data: {message}", cancel));
        return command;
    }

    private async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
    {
        if (FindMisuse(parsed) is { } misuse)
        {
            session.Context.Error.WriteLine(misuse);
            return ExitCode.Usage;
        }

        string[] words = parsed.GetRequiredValue(_words);
        var names = await DataNames.ReadAsync(api, _app.Read(parsed), withSizes: false, cancel);
        if (parsed.GetValue(_lost))
        {
            var lost = new LostUnits(api, session.Context, names, [.. words.Select(names.FindMachine)], cancel);
            return await lost.RestoreAsync(unit => RequestOf(unit, parsed, names)) ? ExitCode.Success : ExitCode.Failure;
        }

        var request = RequestOf(await names.FindUnitAsync(words[0], cancel), parsed, names);
        await new DataRuns(api, session.Context, names, cancel).RunAsync(request);
        return ExitCode.Success;
    }

    private string? FindMisuse(ParseResult parsed)
    {
        if (parsed.GetValue(_lost))
        {
            return FindGiven(_snapshot, _from, _inPlace, _path, _into) is { } single ? $"{single} is for one unit, not for --lost" : null;
        }

        if (parsed.GetRequiredValue(_words).Length != 1)
        {
            return "Usage: fleetctl data restore UNIT\n       fleetctl data restore --lost [MACHINE...]";
        }

        return FindGiven(_path) is not null && FindGiven(_from, _inPlace) is { } other ? $"{other} cannot be used with --path" : null;

        string? FindGiven(params Option[] options) => Array.Find(options, option => parsed.GetResult(option) is { Implicit: false })?.Name;
    }

    private DataRequest RequestOf(string unit, ParseResult parsed, DataNames names) =>
        DataRuns.NewRequest(parsed.GetValue(_path) is null ? DataRunKind.Restore : DataRunKind.Verify, unit) with
        {
            Snapshot = _snapshot.Read(parsed),
            MachineId = parsed.GetValue(_to) is { } machine ? names.FindMachine(machine) : null,
            Source = parsed.GetValue(_from) is { } other ? UnitName.Mangle(other) : null,
            IsForced = parsed.GetValue(_force),
            KeepsUnknownFiles = parsed.GetValue(_lost),
            Options = new()
            {
                Cluster = parsed.GetValue(_cluster),
                IsInPlace = parsed.GetValue(_inPlace),
                Path = parsed.GetValue(_path),
                Into = parsed.GetValue(_into),
            },
        };
}
