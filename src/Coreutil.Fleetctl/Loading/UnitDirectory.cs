using System.Text.RegularExpressions;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <param name="IsHarm">The entry was hardly put there to be skipped.</param>
internal sealed record SkippedEntry(string Path, string Reason, bool IsHarm = false);

/// <summary>Finds the unit files of a directory, and the files that only look like units.</summary>
/// <param name="readsContainers">False without --app, where a container must be named.</param>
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

    public IEnumerable<SkippedEntry> FindSkipped(string directory) => Directory.GetFileSystemEntries(directory)
        .Order(StringComparer.Ordinal)
        .Select(path => Directory.Exists(path) ? JudgeDirectory(path) : JudgeFile(path))
        .OfType<SkippedEntry>();

    private bool HasType(string path) => UnitName.HasType(path) || (readsContainers && ContainerPaths.IsContainer(path));

    private bool IsUnit(string path) => HasType(path) && !Path.GetFileName(path).StartsWith('.');

    private SkippedEntry? JudgeDirectory(string path)
    {
        if (Path.GetExtension(path) == ".d" && IsUnit(Path.ChangeExtension(path, null)))
        {
            return new(path, "fleet has no drop-ins: move their settings into the unit's file", IsHarm: true);
        }

        return Directory.EnumerateFiles(path, "*", new EnumerationOptions()).Any(file => IsUnit(file) && BeginsLikeUnit(file))
            ? new(path, "deploy reads no units in subdirectories: move them up, or name this directory too")
            : null;
    }

    private SkippedEntry? JudgeFile(string path)
    {
        if (IsUnit(path) || BuildFile.Is(path) || (readsContainers && QuadletFiles.IsResource(path)))
        {
            return null;
        }

        if (Path.GetFileName(path).StartsWith('.'))
        {
            return BeginsLikeUnit(path) ? new(path, "its name begins with a dot") : null;
        }

        if (ContainerPaths.IsContainer(path) || QuadletFiles.IsResource(path))
        {
            // A service of the same name may have been made from the container.
            bool isLost = ContainerPaths.IsContainer(path) && !File.Exists(ContainerPaths.AsService(path));
            return new(path, "only an application's directory has containers: add --app NAME, or name each .container file", isLost);
        }

        if (Path.GetExtension(path) is ".pod" or ".kube")
        {
            return new(path, "fleet does not read this type: write .container files", IsHarm: true);
        }

        // An editor keeps its copy as NAME~ or #NAME#.
        string ending = Path.GetExtension(path).TrimStart('.');
        bool isMisspelt = ending.All(char.IsAsciiLetter) && Spelling.Nearest(ending, [.. UnitName.AgentTypes, "container"]) is not null;
        return BeginsLikeUnit(path) ? new(path, "its name does not end with a unit type such as .service", isMisspelt) : null;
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
