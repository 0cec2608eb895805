using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Jobs;

/// <summary>What fleet remembers of a unit beside the keys of fleet 1.0. It goes with the unit, so a later one inherits nothing.</summary>
public sealed record UnitRecord(string Id)
{
    /// <summary>The application that owns the unit. It is not in the unit's file, so an adoption restarts nothing.</summary>
    public string? App { get; init; }

    /// <inheritdoc cref="Job.IsDeployed"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsDeployed { get; init; }

    /// <inheritdoc cref="Job.IsSetByUser"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsSetByUser { get; init; }

    /// <summary>The hash of the file for which <see cref="Job.StaysSticky"/> holds.</summary>
    public string? StickyFile { get; init; }

    public Relocation? Relocation { get; init; }

    /// <summary>Returns the ID of a unit without a record. fleet 1.0 and <c>start</c> write none.</summary>
    public static string IdOf(string unit, ulong createdIndex) => UnitText.HashOf($"{unit} {createdIndex}")[..32];
}
