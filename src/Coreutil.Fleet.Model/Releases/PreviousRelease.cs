namespace Coreutil.Fleet.Releases;

/// <summary>
/// What the programs of the previous release read while they run beside this one, during an upgrade or a downgrade. This release
/// writes these values and decides nothing by them, so the next release deletes each that it does not read either.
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
    public const string RevisionMember = "x-revision";

    /// <summary>The second line of a proxy's unit. After a downgrade, the previous release cuts off an ingress without it.</summary>
    public const string ProxyUnitLine = "# Revision 7";
}
