using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>
/// The order that a machine gets the downloads and secrets of a file before the unit stops anywhere. The engine keeps these orders in one
/// key, and copies them to the assignments. The agent answers with a note in <c>x-supplies</c>.
/// </summary>
/// <param name="Purpose">The kind of the operation, because two of them can wait for the same unit.</param>
/// <param name="Attempt">Differs for each operation, so that a retry neither waits for a pause nor reads an old answer.</param>
public sealed record Preparation(string Unit, string Hash, string Machine, string Purpose, string Attempt)
{
    /// <summary>Work on the unit's data, in place of its downloads and secrets. Such an order has no hash.</summary>
    public DataTask? Task { get; init; }

    /// <summary>The name of the answer. No unit has it, because it does not end with a type.</summary>
    [JsonIgnore]
    public string Name => Task is null ? $"{Unit}.{Purpose}" : $"{Unit}.data-{Purpose}";

    /// <summary>Stands for the hash in the answer.</summary>
    [JsonIgnore]
    public string Ticket => $"{Hash}/{Attempt}";
}
