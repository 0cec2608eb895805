using System.Text.Json.Serialization;
using System.Text.RegularExpressions;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>A link, a writable path or a volume of the image, whose files no snapshot has.</summary>
/// <param name="HasData">A move would lose these files. Logs, sockets and the system's programs do not count.</param>
internal sealed record Omission(string Name, bool HasData)
{
    /// <summary>The path as the unit sees it, for <c>BackupOmit=</c>. A manifest does not keep it.</summary>
    [JsonIgnore]
    public string? Path { get; init; }
}

/// <summary>Finds where a unit reaches beyond the data that its backup covers.</summary>
internal sealed partial class Omissions(WorkOrder order, FileTools files)
{
    /// <summary>The list is a part of the registry's record.</summary>
    private const int MostNamed = 20;

    private readonly DataBounds _bounds = order.Task.Bounds;
    private readonly string[] _covered = [.. order.Paths, .. order.Task.Data.Select(key => DataPlace.Parse(key).HostPath).OfType<string>()];

    public static DataResult AddTo(DataResult result, Omission[] omissions)
    {
        var lines = omissions.ToLookup(one => one.HasData, one => PlainText.Of($"the backup leaves out {one.Name}"));
        var warnings = lines[true].Select(line => $"{line}: keep these files in a StateDirectory= or Volume=");
        return result with { Warnings = [.. result.Warnings, .. warnings], Notes = [.. result.Notes, .. lines[false]] };
    }

    /// <summary>Returns the error of a backup that lacks files, or null.</summary>
    public static string? DescribeGap(Omission[] omissions)
    {
        if (Array.FindAll(omissions, one => one.HasData) is not [_, ..] lost)
        {
            return null;
        }

        var lines = lost.Select(one => $"BackupOmit={one.Path!.Replace("%", "%%", StringComparison.Ordinal)}").Distinct();
        return PlainText.Of($"the snapshot lacks {string.Join(", and ", lost.Select(one => one.Name))}: keep these files in a "
            + $"StateDirectory= or Volume=, or if they may be lost, add {string.Join(" and ", lines)}");
    }

    /// <summary>Returns the absolute path that a link in a tree names.</summary>
    public static string Follow(string tree, string name, string target) =>
        Path.TrimEndingDirectorySeparator(Path.GetFullPath(target, Path.GetDirectoryName(Path.Join(tree, name))!));

    /// <summary>True for a target that each machine has, or that holds no data.</summary>
    public static bool IsHarmless(string target) => Transient().IsMatch(target) || OfSystem().IsMatch(target);

    /// <summary>Those with data come first.</summary>
    public async Task<Omission[]> FindAsync()
    {
        var exits = order.ImageVolumes.Select(volume => new Exit($"the image's volume {volume.Key}", volume.Key, volume.Value)).ToList();
        var writable = _bounds.WritablePaths.Where(path => !IsInAny(path, _covered));
        exits.AddRange(writable.Select(path => new Exit($"the writable path {path}", path, path)));
        foreach (var (key, path) in order.Task.Data.Zip(order.Paths))
        {
            exits.AddRange(FindExits(key, path, await files.ListLinksAsync(path)));
        }

        var (withData, others) = (new List<Omission>(), new List<Omission>());
        foreach (var (name, seen, path) in exits.TakeWhile(_ => withData.Count < MostNamed))
        {
            bool hasData = path is not null && !IsInAny(seen, _bounds.OmittedPaths) && await HasDataAsync(path);
            (hasData ? withData : others).Add(new(name, hasData) { Path = seen });
        }

        Omission[] rest = exits.Count > MostNamed ? [new($"{exits.Count - MostNamed} further links or paths", HasData: false)] : [];
        return [.. withData.Concat(others).Take(MostNamed), .. rest];
    }

    private static bool IsInAny(string path, IEnumerable<string> directories) => directories.Any(one => FileTools.IsIn(path, one));

    /// <summary>The link of a container leads to its image or its other mounts, and never to a path of the machine.</summary>
    private IEnumerable<Exit> FindExits(string key, string path, (string Name, string Target)[] links)
    {
        var mounts = _bounds.Container?.Mounts.Where(mount => order.Task.Data.Contains(mount.Value)).ToArray();
        string tree = mounts?.FirstOrDefault(mount => mount.Value == key).Key ?? path;
        return
            from link in links
            let target = Follow(tree, link.Name, link.Target)
            where !IsInAny(target, mounts?.Select(mount => mount.Key) ?? _covered)
            let onMachine = mounts is null && !IsHarmless(target) ? target : null
            select new Exit($"{target}, the target of the link {tree}/{link.Name}", target, onMachine);
    }

    private async Task<bool> HasDataAsync(string path)
    {
        if (Transient().IsMatch(path) || IsInAny(path, _bounds.MovedPaths) || !Path.Exists(path))
        {
            // A name that is not UTF-8 cannot be looked up.
            return path.Contains('\uFFFD', StringComparison.Ordinal);
        }

        string real = await files.RunAsync("realpath", "-m", path);
        if (IsInAny(real, _covered))
        {
            return false;
        }

        bool isFound = false;
        var moving = _covered.Concat(_bounds.MovedPaths).SelectMany(one => (string[])["-o", "-path", one]);
        string[] skipped = ["(", "-name", FileTools.SideName, .. moving, ")", "-prune"];
        string[] data = ["-type", "f", "-size", "+0", "!", "-regex", @".*/logs?/[^/]*\.log[^/]*", "!", "-name", "*.pid"];
        try
        {
            await files.FindAsync([real, .. skipped, "-o", .. data, "-print0", "-quit"], _ => isFound = true);
            return isFound;
        }
        catch (ToolException)
        {
            // A path that cannot be read must not cost the backup of the others.
            return true;
        }
    }

    [GeneratedRegex(@"^/(dev|proc|run|sys|tmp|var/(cache|lock|log|run|tmp))(/|$)|\.log$")]
    private static partial Regex Transient();

    [GeneratedRegex(
        """
        ^(/usr(/local)?)?/(s?bin|lib(32|64|exec)?)(/|$) | ^/usr(/local)?/(include|share)(/|$) | /s?bin/[^/]+$
        | ^/(etc/(alternatives|localtime|ssl/certs)|nix/store|snap)(/|$)
        """,
        RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex OfSystem();

    /// <param name="Seen">The path as the unit sees it.</param>
    /// <param name="OnMachine">Where its files are. Null if they are no data.</param>
    private sealed record Exit(string Name, string Seen, string? OnMachine);
}
