using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Admission;

/// <param name="Refusal">Null if the command may go on.</param>
public sealed record Verdict(string? Refusal = null)
{
    /// <summary>The unit that is refused, if the refusal concerns one.</summary>
    public string? Unit { get; init; }

    /// <summary>The <see cref="Messages.ErrorCode"/> of the refusal.</summary>
    public string? Code { get; init; }

    /// <summary>Set if the command only has to wait.</summary>
    public Blocker? Blocker { get; init; }

    /// <summary>Only a fleetd of the previous release sends any.</summary>
    public string[] Warnings { get => field ?? []; init; }

    /// <summary>What the user may ignore without harm.</summary>
    public string[] Notes { get => field ?? []; init; }

    /// <summary>Returns the first refusal of the two, or else the notes of both.</summary>
    public Verdict And(Verdict next) => Refusal is null ? next with { Notes = [.. Notes.Union(next.Notes)] } : this;
}
