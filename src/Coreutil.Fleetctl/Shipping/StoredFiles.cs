using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Compares packed files with those of the cluster.</summary>
internal static class StoredFiles
{
    /// <summary>Leaves out the lines that fleet adds or removes when it stores a file.</summary>
    public static bool AreSame(UnitFile packed, UnitFile stored) => TextOf(packed) == TextOf(stored);

    /// <summary>Like <see cref="AreSame"/>, whatever the tag of the image means at present.</summary>
    public static bool AreSameWithoutImage(UnitFile packed, UnitFile stored) =>
        AreSame(PinnedImage.Remove(packed), PinnedImage.Remove(stored));

    /// <summary>True if the cluster has the unit, and it and all its instances have this file.</summary>
    public static bool IsUnchanged(LocalUnit packed, IEnumerable<UnitEntry> stored)
    {
        UnitEntry[] own = [.. stored.Where(unit => unit.Name == packed.Name || UnitName.Template(unit.Name) == packed.Name)];
        return own.Length > 0 && own.All(unit => AreSameWithoutImage(packed.File, unit.File));
    }

    private static string TextOf(UnitFile file) => InstanceCount.Remove(SecretPins.Remove(file)).Serialise();
}
