using System.Collections.Immutable;
using System.Net;
using Coreutil.Fleet.Api;

namespace Coreutil.Fleet.Requests;

public enum Presence
{
    /// <summary>The machine is registered.</summary>
    Present,

    /// <summary>It has vanished without a normal shutdown.</summary>
    Lost,

    /// <summary>It has left, or was forgotten.</summary>
    Away,
}

/// <summary>A machine as people name it. An unknown address or host name is empty.</summary>
public sealed record KnownMachine(string Id, string Address, string Name, Presence Presence)
{
    public bool IsDrained { get; init; }
}

/// <summary>The machines that a text may mean.</summary>
public sealed record MachineMatch(string Text, ImmutableArray<KnownMachine> Candidates)
{
    private const int MostNamed = 5;

    /// <summary>Null unless the text means exactly one machine.</summary>
    public KnownMachine? Machine => Candidates is [var only] ? only : null;

    /// <summary>Why there is no <see cref="Machine"/>, with the next step. Null if there is one.</summary>
    public string? Refusal => Candidates.Length switch
    {
        0 => $"no machine has the ID, address or name {Text}: see 'fleetctl list-machines --all'",
        1 => null,
        _ => $"more than one machine has the ID, address or name {Text}, so give the whole ID: {DescribeCandidates()}",
    };

    public string DescribeCandidates()
    {
        string named = string.Join(", ", Candidates.Take(MostNamed).Select(Describe));
        return Candidates.Length > MostNamed ? $"{named}, and {Candidates.Length - MostNamed} more" : named;
    }

    private static string Describe(KnownMachine machine)
    {
        string state = machine.Presence switch
        {
            Presence.Present => "up",
            Presence.Lost => "lost",
            _ => "away",
        };
        string[] facts = [machine.Name, machine.Address, state];
        return $"{machine.Id} ({string.Join(", ", facts.Where(fact => fact.Length > 0))})";
    }
}

/// <summary>Finds a machine by its ID, the beginning of its ID, its address or its host name.</summary>
public sealed class MachineDirectory(IEnumerable<KnownMachine> machines)
{
    /// <summary>If a machine was given twice, the first entry counts.</summary>
    public ImmutableArray<KnownMachine> Machines { get; } = [.. machines.DistinctBy(machine => machine.Id)];

    /// <param name="present">The answer of <see cref="IFleetApi.ListMachinesAsync"/>.</param>
    /// <param name="absences">The answer of <see cref="IFleetApi.FindAbsencesAsync"/>, or null for the present machines alone.</param>
    public static MachineDirectory Of(IEnumerable<MachineEntry> present, AbsenceReport? absences)
    {
        absences ??= new([], []);
        KnownMachine[] all =
        [
            .. present.Select(machine => new KnownMachine(machine.Id, machine.PrimaryIp ?? "", machine.Name, Presence.Present)),
            .. absences.Machines.Select(machine => new KnownMachine(machine.Id, machine.PrimaryIp ?? "", machine.Name, Presence.Lost)),
            .. absences.Away.Select(machine => new KnownMachine(machine.Id, machine.PrimaryIp ?? "", machine.Name, Presence.Away)),
            .. absences.Drained.Select(id => new KnownMachine(id, "", "", Presence.Away)),
        ];
        var drained = absences.Drained.ToHashSet(StringComparer.Ordinal);
        return new(all.Select(machine => machine with { IsDrained = drained.Contains(machine.Id) }));
    }

    /// <summary>
    /// A whole ID always means its machine. Otherwise no kind of match wins over another, because the host name <c>db</c> may also be the
    /// beginning of another machine's ID.
    /// </summary>
    /// <param name="text">What the user typed. It may be the text of a list, such as <c>164546f6.../10.0.0.1</c>.</param>
    /// <param name="isPreferred">
    /// If some of the matching machines are preferred, the others do not count. A host that was installed again, for example, has the
    /// address and the name of its lost predecessor.
    /// </param>
    public MachineMatch Find(string text, Func<KnownMachine, bool>? isPreferred = null)
    {
        if (Machines.FirstOrDefault(machine => machine.Id == text) is { } exact)
        {
            return new(text, [exact]);
        }

        ImmutableArray<KnownMachine> found = [.. Machines.Where(machine => IsMeant(machine, text))];
        ImmutableArray<KnownMachine> preferred = isPreferred is null ? [] : [.. found.Where(isPreferred)];
        return new(text, preferred.IsEmpty ? found : preferred);
    }

    private static bool IsMeant(KnownMachine machine, string text) =>
        text.Length > 0 && (BeginsId(machine.Id, text) || IsAddress(machine.Address, text) || IsName(machine.Name, text));

    private static bool BeginsId(string id, string text) =>
        text.Split('/')[0].TrimEnd('.') is { Length: > 0 } beginning && id.StartsWith(beginning, StringComparison.Ordinal);

    /// <summary>An address of IPv6 has several spellings. One of IPv4 is compared as text, because the parser takes "1" for one.</summary>
    private static bool IsAddress(string address, string text)
    {
        if (!text.Contains(':', StringComparison.Ordinal))
        {
            return address == text;
        }

        return IPAddress.TryParse(text, out var typed) && IPAddress.TryParse(address, out var known) && typed.Equals(known);
    }

    /// <summary>A name may lack its domain, or a part of it.</summary>
    private static bool IsName(string name, string text) =>
        name.Equals(text, StringComparison.OrdinalIgnoreCase) || name.StartsWith($"{text}.", StringComparison.OrdinalIgnoreCase);
}
