using Coreutil.Fleet.Api;
using Coreutil.Fleet.Requests;

namespace Coreutil.Fleetctl.Selection;

/// <summary>
/// The machines that <c>--machine</c> selects for a command that only reads. It may select several, because their output has headings.
/// </summary>
internal sealed class MachineFilter
{
    private readonly MachineMatch _match;

    private MachineFilter(MachineMatch match) => _match = match;

    public static MachineFilter All { get; } = new(new("", []));

    /// <summary>Empty without the option.</summary>
    public string Text => _match.Text;

    /// <summary>The reason for an empty result if the text means no known machine, and else null.</summary>
    public string? Unknown => Text.Length > 0 && _match.Candidates.IsEmpty ? _match.Refusal : null;

    public static async Task<MachineFilter> ReadAsync(IFleetApi api, string? text, CancellationToken cancel) => string.IsNullOrEmpty(text)
        ? All
        : new(MachineDirectory.Of(await api.ListMachinesAsync(cancel), await api.FindAbsencesAsync(cancel)).Find(text));

    /// <summary>The beginning of an ID also selects machines that join later, or that only a unit's departure still names.</summary>
    public bool Selects(string id) => id.StartsWith(Text, StringComparison.Ordinal) || _match.Candidates.Any(machine => machine.Id == id);
}
