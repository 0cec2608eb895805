using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>
/// A requirement that no machine meets. A fleetd of revision 3 or later reads it in each unit that needs a higher revision than its own,
/// because it ignores <see cref="XFleetRequirements.NewerFleetd"/>. It may store that text again, as for a new value of a secret.
/// </summary>
internal static class RevisionMark
{
    /// <summary>The revision of this fleetd.</summary>
    public const int Current = 6;

    private const string Prefix = "fleetd=revision-";

    public static UnitOption Of(int revision) => new(XFleetRequirements.Section, XFleetTable.MachineMetadata.Name, $"{Prefix}{revision}");

    /// <summary>True if the value is a mark, and this fleetd has its revision.</summary>
    public static bool IsMet(string value) => value.StartsWith(Prefix, StringComparison.Ordinal)
        && int.TryParse(value.AsSpan(Prefix.Length), CultureInfo.InvariantCulture, out int revision)
        && revision <= Current;
}
