using Coreutil.Core.Releases;

namespace Coreutil.Fleet.Releases;

/// <summary>
/// What the programs of the previous release read while they run beside this one, during an upgrade or a downgrade. Each release
/// deletes here what its predecessor no longer reads.
/// </summary>
public static class PreviousRelease
{
    public const string Version = "0.7.0";

    /// <summary>
    /// The number in <see cref="RevisionMember"/>, in the answer of <c>x-availability</c>, and in the key <c>unsettled</c>. Without it,
    /// the previous release takes this one for fleet 1.0, and gives it no unit with a setting of coreutil.
    /// </summary>
    public const int Revision = 7;

    /// <summary>The member of a machine's record and of the engine's lease that has <see cref="Revision"/>.</summary>
    /// <remarks>Its presence also tells a lease of coreutil from one of fleet 1.0.</remarks>
    public const string RevisionMember = "x-revision";

    /// <summary>The second line of a proxy's unit. After a downgrade, the previous release cuts off an ingress without it.</summary>
    public const string ProxyUnitLine = "# Revision 7";

    /// <summary>Without this in the answer of <c>x-availability</c>, its fleetctl refuses <c>--isolated</c>.</summary>
    public const bool IsolatesPreviews = true;

    /// <summary>
    /// True if the version refuses to scale or deploy a file with <c>Check=none</c>. Beside such a machine that line is refused, and no
    /// deployment requests a route, because its user could not decline.
    /// </summary>
    public static bool RefusesCheckNone(string version) => Has(version);

    /// <summary>True if this version would leave those ports open, and give a unit no addresses.</summary>
    public static bool IgnoresSiblingsAndPrivatePorts(string version) => Has(version);

    /// <summary>True if the ingress and the timers of this version would go on during a maintenance.</summary>
    public static bool LacksMaintenance(string version) => Has(version);

    /// <summary>True if a member of this version would admit workers, and give them units, without the limits of their token.</summary>
    public static bool IgnoresGrants(string version) => Has(version);

    /// <summary>True if a fleetd of this version would give a preview's data to the next unit, instead of setting it aside.</summary>
    public static bool KeepsNoDataAside(string version) => Has(version);

    /// <summary>True if a fleetd of this version would see no owner of a unit and no preview after the migration.</summary>
    public static bool ReadsFormerRecords(string version) => Has(version);

    /// <summary>Returns the version of a fleetd whose <c>x-availability</c> names none. Empty: it is older than the previous one.</summary>
    public static string VersionOfFleetd(bool? isolatesPreviews) => isolatesPreviews == true ? Version : "";

    private static bool Has(string version) => ReleaseRule.ReleaseOf(version) == ReleaseRule.ReleaseOf(Version);
}
