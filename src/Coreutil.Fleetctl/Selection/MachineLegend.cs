using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleetctl.Selection;

/// <summary>Formats a machine for lists and messages: <c>164546f6.../172.18.1.1</c>.</summary>
internal static class MachineLegend
{
    public static string ShortId(string id, bool isFull) => isFull || id.Length <= 8 ? id : $"{id[..8]}...";

    public static string NameOf(string id, string? host) => string.IsNullOrEmpty(host) ? id : $"{host} ({DataTexts.ShortId(id)})";

    public static MachineEntry EntryOf(LostMachine machine) =>
        new(machine.Id, machine.PrimaryIp, ImmutableSortedDictionary<string, string>.Empty) { Name = machine.Name };

    /// <summary>Returns the host name, or a dash if it is unknown.</summary>
    public static string HostOf(string? id, IEnumerable<MachineEntry> machines) =>
        machines.FirstOrDefault(machine => machine.Id == id) is { Name: { Length: > 0 } name } ? name : "-";

    /// <summary>Returns the ID and the address. If the machine is no longer listed, it returns only the ID.</summary>
    public static string Of(string id, IEnumerable<MachineEntry> machines, bool isFull) =>
        machines.FirstOrDefault(machine => machine.Id == id) is { PrimaryIp: { Length: > 0 } ip } ? $"{ShortId(id, isFull)}/{ip}" : ShortId(id, isFull);
}
