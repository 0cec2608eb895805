using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>
/// A requirement that no machine meets. A fleetd of revision 3 or later reads it in each unit that needs a higher revision than its own,
/// because it ignores <see cref="XFleetRequirements.NewerFleetd"/>. It may store that text again, as for a new value of a secret.
/// </summary>
public static class RevisionMark
{
    /// <summary>The revision of this fleetd.</summary>
    public const int Current = 7;

    private const string Prefix = "fleetd=revision-";

    private static UnitOption NoRoutes => new(XFleetRequirements.Section, XFleetTable.Route.Name, "");

    public static UnitOption Of(int revision) => new(XFleetRequirements.Section, XFleetTable.MachineMetadata.Name, $"{Prefix}{revision}");

    /// <summary>Returns the revision that a fleetd needs to store a file safely, and the setting that is the reason.</summary>
    public static (int Revision, string? Setting) FindNeeded(UnitFile file)
    {
        var (revision, setting) = new XFleetSection("", LocalFetch.AsUploaded(file)).FindNeededRevision();

        // An older fleetd's view of a stored template has its mark already.
        return (file.Options.Contains(Of(revision)) ? ApplicationSettings.Revision : revision, setting);
    }

    /// <summary>
    /// Returns the file for a fleetd that is too old for it. An ingress serves the units of all machines, so the mark does not stop it.
    /// If it would ignore a setting of the routes, an empty <c>Route=</c> after the mark of that setting removes them.
    /// </summary>
    public static UnitFile AddTo(UnitFile file)
    {
        var section = new XFleetSection("", file);
        var marked = file.Options.Add(Of(section.FindNeededRevision().Revision));
        int ofIngress = section.FindRevisionOfIngress().Revision;
        return new(ofIngress > ServiceSettings.RevisionOfPorts ? marked.Add(Of(ofIngress)).Add(NoRoutes) : marked);
    }

    /// <summary>Returns the lines of a file without each empty <c>Route=</c> that <see cref="AddTo"/> meant for an older fleetd.</summary>
    public static IEnumerable<UnitOption> WithRoutes(UnitFile file) =>
        file.Options.Where((option, index) => !(index > 0 && IsMet(file.Options[index - 1].Value) && option == NoRoutes));

    /// <summary>True if the value is a mark, and this fleetd has its revision.</summary>
    public static bool IsMet(string value) => value.StartsWith(Prefix, StringComparison.Ordinal)
        && int.TryParse(value.AsSpan(Prefix.Length), CultureInfo.InvariantCulture, out int revision)
        && revision <= Current;
}
