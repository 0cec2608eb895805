using System.Collections.Immutable;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>A volume or a state directory, as a unit's file names it.</summary>
/// <param name="Setting"><c>StateDirectory</c> or <c>Volume</c>.</param>
/// <param name="Value">The name or the path in that setting, with the unit's name in place of its specifiers.</param>
public sealed record NamedData(string Setting, string Value, DataPlace Place)
{
    // What differs between machines stays as it is written.
    private static readonly SpecifierContext _anyMachine =
        new() { HostName = "%H", MachineId = "%m", BootId = "%b", KernelRelease = "%v" };

    public bool IsWritable { get; init; } = true;

    /// <summary>The second name in <c>StateDirectory=DIRECTORY:LINK</c> (systemd.exec(5)).</summary>
    public bool IsLink { get; init; }

    /// <summary>The unit writes files there that outlast it.</summary>
    public bool IsWritten => IsWritable && !IsLink && Place.IsLasting;

    public override string ToString() => $"{Setting}={Value}";

    /// <summary>Returns the data that a backup has: all that the unit writes. A directory stands for those in it.</summary>
    public static DataPlace[] WrittenPlaces(IEnumerable<NamedData> named)
    {
        DataPlace[] places = [.. named.Where(data => data.IsWritten).Select(data => data.Place).Distinct()];
        return Array.FindAll(places, place => !place.Parents.Any(places.Contains));
    }

    /// <summary>A template names no data, because only its instances run.</summary>
    internal static ImmutableArray<NamedData> Read(string unit, UnitFile file, ContainerSection? container)
    {
        if (UnitName.IsTemplate(unit))
        {
            return [];
        }

        var volumes = (container?.Volumes ?? []).Where(volume => volume is { IsRelative: false, Source.Length: > 0 });
        return [.. ReadDirectories(unit, file, "StateDirectory", "/var/lib").Concat(volumes.Select(OfVolume)).Distinct()];
    }

    /// <summary>Returns the paths of the machine that a service's file makes writable, but that no backup covers.</summary>
    public static string[] ReadWritablePaths(string unit, UnitFile file) =>
    [
        .. from setting in (string[])["ReadWritePaths", "ReadWriteDirectories", "BindPaths"]
           from line in file.ListValues("Service", setting)
           from word in UnitWords.Split(line) ?? []
           let expanded = Specifiers.Expand(word.Text.TrimStart('-', '+'), unit, _anyMachine)
           let path = setting == "BindPaths" ? expanded.Split(':')[0] : expanded
           where path.StartsWith('/') && !path.Contains('\0', StringComparison.Ordinal)
           select Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)),
    ];

    /// <summary>Returns null unless <c>WorkingDirectory=</c> names a directory below the root.</summary>
    public static string? ReadWorkingDirectory(string unit, UnitFile file)
    {
        string path = Specifiers.Expand(file.Value("Service", "WorkingDirectory")?.TrimStart('-') ?? "", unit, _anyMachine);
        bool isUsable = path is ['/', _, ..] && !path.Contains('\0', StringComparison.Ordinal);
        return isUsable ? Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)) : null;
    }

    /// <summary>Reads <c>StateDirectory=</c> or one of its like, whose directories lie below <paramref name="root"/>.</summary>
    public static IEnumerable<NamedData> ReadDirectories(string unit, UnitFile file, string setting, string root)
    {
        foreach (var word in file.ListValues("Service", setting).SelectMany(line => UnitWords.Split(line) ?? []))
        {
            foreach (var (index, written) in Specifiers.Expand(word.Text, unit, _anyMachine).Split(':').Take(2).Index())
            {
                string path = string.Join('/', written.Split('/').Where(part => part is not ("" or ".")));
                if (path.Length > 0)
                {
                    yield return new(setting, path, DataPlace.OfPath($"{root}/{path}")) { IsLink = index == 1 };
                }
            }
        }
    }

    /// <summary>Returns the directories that the unit manager creates for the unit, and that outlast its stop.</summary>
    public static NamedData[] ReadLastingDirectories(string unit, UnitFile file) =>
    [
        .. ReadDirectories(unit, file, "StateDirectory", "/var/lib"),
        .. ReadDirectories(unit, file, "CacheDirectory", "/var/cache"),
        .. ReadDirectories(unit, file, "LogsDirectory", "/var/log"),
    ];

    public static NamedData OfVolume(ContainerVolume volume)
    {
        bool isAbsolute = volume.Source.StartsWith('/') && !volume.Source.Contains('\0', StringComparison.Ordinal);
        string source = Path.TrimEndingDirectorySeparator(isAbsolute ? Path.GetFullPath(volume.Source) : volume.Source);
        var place = volume.IsNamed ? new(DataKind.Volume, source) : DataPlace.OfPath(source);
        return new("Volume", source, place) { IsWritable = volume.IsWritable };
    }
}

public enum DataKind
{
    StateDirectory,
    Volume,

    /// <summary>A path of the machine that a container mounts.</summary>
    Path,

    /// <summary>Whatever a sticky unit keeps on its machine, if its file names no data.</summary>
    Unit,
}

/// <summary>Where data lies on a machine. It is the same for all settings that can name the data.</summary>
public sealed record DataPlace(DataKind Kind, string Name)
{
    private static readonly string[] _stateRoots = ["/var/lib/", "%S/"];

    private static readonly string[] _systemPaths =
        ["/dev", "/proc", "/run", "/sys", "/tmp", "/var/run", "/etc/localtime", "/etc/timezone", "%t", "%d"];

    /// <summary>The name for users and indexes, such as <c>volume:shop-data</c> or <c>state:shop/db</c>.</summary>
    public string Key => Kind switch
    {
        DataKind.StateDirectory => $"state:{Name}",
        DataKind.Volume => $"volume:{Name}",
        DataKind.Path => $"path:{Name}",
        _ => $"unit:{Name}",
    };

    /// <summary>Null for a volume, whose path only its engine knows.</summary>
    public string? HostPath => Kind switch
    {
        DataKind.StateDirectory => $"/var/lib/{Name}",
        DataKind.Path when Name.StartsWith('/') => Name,
        _ => null,
    };

    /// <summary>The same for all places that can overlap.</summary>
    public string Root => Key.Split('/')[0];

    /// <summary>False for sockets, devices and the like, which each machine provides, and for a variable, whose value is unknown.</summary>
    public bool IsLasting =>
        Kind != DataKind.Path || !(Name is "/" or ['$', ..] || _systemPaths.Any(path => new DataPlace(Kind, path).Contains(this)));

    /// <summary>The directories that contain this one.</summary>
    public IEnumerable<DataPlace> Parents
    {
        get
        {
            for (int end = Name.LastIndexOf('/'); end > 0; end = Name.LastIndexOf('/', end - 1))
            {
                yield return new(Kind, Name[..end]);
            }
        }
    }

    /// <summary>Reads a <see cref="Key"/>.</summary>
    public static DataPlace Parse(string key) => key.Split(':', 2) switch
    {
        ["state", var name] => new(DataKind.StateDirectory, name),
        ["volume", var name] => new(DataKind.Volume, name),
        ["path", var name] => new(DataKind.Path, name),
        var parts => new(DataKind.Unit, parts[^1]),
    };

    public bool Overlaps(DataPlace other) => Contains(other) || other.Contains(this);

    public override string ToString() => Key;

    public static DataPlace OfPath(string path)
    {
        string? root = Array.Find(_stateRoots, one => path.StartsWith(one, StringComparison.Ordinal));
        return root is null ? new(DataKind.Path, path) : new(DataKind.StateDirectory, path[root.Length..]);
    }

    private bool Contains(DataPlace other) => Kind == other.Kind && $"{other.Name}/".StartsWith($"{Name}/", StringComparison.Ordinal);
}
