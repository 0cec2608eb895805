using System.Text.Json;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// The keys in which 0.7.0 keeps the facts of units and previews. They are written until the migration, because that release may still
/// run. They are read at any time, and prevail, because a machine may return with it (docs/internals/data-model.md).
/// </summary>
public static class FormerRecords
{
    /// <summary>The value of <see cref="RegistryKeys.RecordFormat"/> since the migration.</summary>
    public const string Migrated = "2";

    /// <summary>The value that holds the migration back, so that a downgrade can begin.</summary>
    public const string Kept = "1";

    /// <summary>The name of a preview's record in its directory.</summary>
    public const string PreviewPart = "object";

    private const string App = "x-app";
    private const string Deployed = "x-deployed";
    private const string Manual = "x-manual";
    private const string Sticky = "x-sticky";
    private const string Relocation = "x-relocation";

    /// <summary>The names in the directory of a unit.</summary>
    public static string[] UnitParts { get; } = [App, Deployed, Manual, Sticky, Relocation];

    public static string KeyOf(Preview preview, RegistryKeys paths) => $"{paths.Previews}/{preview.Id}/{PreviewPart}";

    /// <param name="name">A key, relative to the root.</param>
    public static bool IsKey(string name) => name.Split('/') switch
    {
        ["job", _, var part] => UnitParts.Contains(part),
        ["x-previews", _, PreviewPart] => true,
        _ => false,
    };

    /// <param name="read">Returns the value of one of the <see cref="UnitParts"/>, or null.</param>
    public static UnitRecord AddTo(UnitRecord unit, Func<string, string?> read) => unit with
    {
        App = read(App) ?? unit.App,
        IsDeployed = unit.IsDeployed || (read(App) ?? read(Deployed)) is not null,
        IsSetByUser = unit.IsSetByUser || read(Manual) is not null,
        StickyFile = read(Sticky) ?? unit.StickyFile,
        Relocation = OperationJson.TryRead(read(Relocation), OperationJson.Default.Relocation) ?? unit.Relocation,
    };

    /// <summary>Returns the value of each of the <see cref="UnitParts"/>. Null stands for no key.</summary>
    public static Dictionary<string, string?> ValuesOf(UnitRecord unit) => new()
    {
        [App] = unit.App,
        [Deployed] = unit is { IsDeployed: true, App: null } ? "true" : null,
        [Manual] = unit.IsSetByUser ? "true" : null,
        [Sticky] = unit.StickyFile,
        [Relocation] = unit.Relocation is { } moved ? JsonSerializer.Serialize(moved, OperationJson.Default.Relocation) : null,
    };

    /// <summary>Tells by the names whether a preview has created data whose record has no ID yet.</summary>
    public static bool HasCreated(Preview preview, DataRecord data) =>
        data.Uses.All(use => use.App == preview.App) && !preview.EarlierData.Contains(data.Place.Key);
}
