using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;

namespace Coreutil.Fleetctl.Sessions;

/// <summary>Puts host names in place of machine IDs. The first ID makes it ask for the names, and it never waits for them.</summary>
internal sealed partial class HostNames(IFleetApi api, CancellationToken cancel)
{
    private Task<ImmutableArray<MachineEntry>>? _machines;

    public string Insert(string text) => MachineId().Replace(text, found =>
    {
        _machines ??= api.ListMachinesAsync(cancel);
        var known = _machines.IsCompletedSuccessfully ? _machines.Result : [];
        var machine = known.FirstOrDefault(one => one.Id.StartsWith(found.Groups["id"].Value, StringComparison.Ordinal));
        return machine is { Name.Length: > 0 } ? PlainText.Of(machine.Name) : found.Value;
    });

    [GeneratedRegex(@"Machine\((?<id>[^)]+)\)|\b(?<id>[0-9a-f]{8})\.\.\./[0-9a-f.:]*[0-9a-f]")]
    private static partial Regex MachineId();
}
