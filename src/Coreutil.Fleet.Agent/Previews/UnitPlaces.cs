using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Previews;

/// <summary>The data that one unit has on this machine.</summary>
/// <param name="Created">What its start makes if it is missing. A bind mount is never among these.</param>
/// <param name="Used">All that its file names.</param>
public sealed record UnitPlaces(string Unit, DataPlace[] Created, DataPlace[] Used)
{
    /// <param name="imageVolumes">The values of <c>--volume</c> for the paths that only its image declares.</param>
    public static UnitPlaces Of(string unit, string text, string[] imageVolumes)
    {
        var file = new UnitFile(UnitText.Read(text));
        var volumes = imageVolumes.Select(ContainerVolume.Parse).Concat(ContainerSection.Of(unit, file)?.Volumes ?? []);
        DataPlace[] mounted = [.. volumes.Where(one => one.Source.Length > 0).Select(one => NamedData.OfVolume(one).Place)];
        var directories = NamedData.ReadLastingDirectories(unit, file);

        // Only the unit manager knows the other specifiers, and it ignores a directory that leads out of its root.
        var plain = directories.Where(one => !one.Value.Split('/').Any(part => part is ".." or "private"));
        var created = NamedData.WrittenPlaces(plain).Concat(mounted.Where(place => place.Kind == DataKind.Volume));
        var paths = NamedData.ReadWritablePaths(unit, file).Select(DataPlace.OfPath);
        return new(
            unit,
            [.. created.Where(place => !place.Name.AsSpan().ContainsAny("%$\n"))],
            [.. mounted, .. directories.Select(one => one.Place), .. paths]);
    }

    public bool Uses(DataPlace place) => Used.Any(place.Overlaps);
}
