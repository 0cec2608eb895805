using System.Text.RegularExpressions;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Finds the unit files of a directory, and the files that only look like units.</summary>
/// <param name="readsContainers">False without --app, where scripts rely on it that such files are skipped.</param>
internal sealed partial class UnitDirectory(bool readsContainers)
{
    private const int HeadLength = 4096;

    /// <summary>The word a.build has always meant a.build.service if that exists.</summary>
    public static bool IsBuild(string path) => BuildFile.Is(path) && File.Exists(path) && !File.Exists($"{path}.service");

    /// <summary>Returns the unit files of a directory, or the one file that another path means.</summary>
    /// <exception cref="FleetApiException">The directory has none.</exception>
    public string[] Expand(string path)
    {
        if (!Directory.Exists(path))
        {
            string unit = Path.Combine(Path.GetDirectoryName(path) ?? "", UnitName.Mangle(path));
            return [ContainerPaths.IsContainer(path) && !File.Exists(unit) ? path : unit];
        }

        string[] units = [.. Directory.GetFiles(path).Where(IsUnit).Order(StringComparer.Ordinal)];
        return units.Length > 0 ? units : throw new FleetApiException($"the directory {path} has no unit files");
    }

    public IEnumerable<(string Path, string Reason)> FindSkipped(string directory) =>
        from path in Directory.GetFileSystemEntries(directory).Order(StringComparer.Ordinal)
        let reason = Directory.Exists(path) ? WhyDirectoryIsSkipped(path) : WhyFileIsSkipped(path)
        where reason is not null
        select (path, reason);

    private bool HasType(string path) => UnitName.HasType(path) || (readsContainers && ContainerPaths.IsContainer(path));

    private bool IsUnit(string path) => HasType(path) && !Path.GetFileName(path).StartsWith('.');

    private string? WhyDirectoryIsSkipped(string path)
    {
        if (Path.GetExtension(path) == ".d" && IsUnit(Path.ChangeExtension(path, null)))
        {
            return "fleet has no drop-ins: move their settings into the unit's file";
        }

        return Directory.EnumerateFiles(path, "*", new EnumerationOptions()).Any(file => IsUnit(file) && BeginsLikeUnit(file))
            ? "deploy reads no units in subdirectories: move them up, or name this directory too"
            : null;
    }

    private string? WhyFileIsSkipped(string path)
    {
        if (IsUnit(path) || (readsContainers && QuadletFiles.IsResource(path)))
        {
            return null;
        }

        if (!readsContainers && (ContainerPaths.IsContainer(path) || QuadletFiles.IsResource(path)))
        {
            return "only an application's directory has containers: add --app NAME, or name each .container file";
        }

        if (Path.GetExtension(path) is ".pod" or ".kube")
        {
            return "fleet does not read this type: write .container files";
        }

        if (BuildFile.Is(path) || !BeginsLikeUnit(path))
        {
            return null;
        }

        return HasType(path) ? "its name begins with a dot" : "its name does not end with a unit type such as .service";
    }

    private static bool BeginsLikeUnit(string path)
    {
        try
        {
            // A pipe or a device has no length, and a read of it may never end.
            if (new FileInfo(File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path).Length == 0)
            {
                return false;
            }

            using var reader = new StreamReader(path);
            char[] head = new char[HeadLength];
            return UnitHead().IsMatch(head.AsSpan(0, reader.ReadBlock(head)));
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    [GeneratedRegex(@"\A(?>\s|[#;].*)*\[(Unit|Service|Socket|Timer|Path|Mount|Automount|Container|X-Fleet)\]\s*[\r\n]")]
    private static partial Regex UnitHead();
}
