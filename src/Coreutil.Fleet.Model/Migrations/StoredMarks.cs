using Coreutil.Units.Files;

namespace Coreutil.Fleet.Migrations;

/// <summary>
/// Reads the marks by which 0.4.0 to 0.7.0 hid a unit from earlier releases: <c>MachineMetadata=fleetd=revision-N</c>, which an empty
/// <c>Route=</c> may follow. A stored text can contain them. It stays as it is, because another hash would restart the unit.
/// </summary>
internal static class StoredMarks
{
    /// <summary>The member of those releases' records that has the unit's own text. Their <c>x-text</c> has the marks.</summary>
    public const string SourceMember = "x-source";

    private const string Prefix = "fleetd=revision-";

    private static readonly UnitOption _noRoutes = new("X-Fleet", "Route", "");

    /// <summary>Returns the lines of a file without each empty <c>Route=</c> that belongs to a mark.</summary>
    public static IEnumerable<UnitOption> WithRoutes(UnitFile file) =>
        file.Options.Where((option, index) => !(index > 0 && IsMark(file.Options[index - 1].Value) && option == _noRoutes));

    /// <summary>True if the requirement is a mark, which each machine of coreutil meets.</summary>
    public static bool IsMark(string value) => value.StartsWith(Prefix, StringComparison.Ordinal);
}
