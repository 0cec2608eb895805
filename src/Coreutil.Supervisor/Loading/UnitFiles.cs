using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Loading;

/// <summary>Finds unit files. Loaded files come first, then enabled ones, then the unit path. The first file with a name counts.</summary>
public sealed class UnitFiles(UnitdOptions options)
{
    /// <summary>Links made by <c>enable</c>.</summary>
    public string EnabledDirectory { get; } = Path.Combine(options.StateDirectory, "enabled");

    private IEnumerable<string> Directories => options.UnitPath.Prepend(EnabledDirectory).Prepend(options.LoadedUnits);

    /// <summary>
    /// Returns the directories to search for a unit. Files of packages do not count for a target of the host. The host has already reached the target, and
    /// unitd would start the services of the packages a second time.
    /// </summary>
    private IEnumerable<string> DirectoriesOf(string name) => HostStandIns.Targets.Contains(name) ? Directories : Directories.Concat(options.PackagePath);

    /// <summary>Returns the file of a unit, or the file of its template if it has none of its own. Null if there is neither.</summary>
    public UnitSources? Find(string name)
    {
        string? path = (UnitName.Template(name) is { } template ? (string[])[name, template] : [name]).Select(FindFile).FirstOrDefault(found => found is not null);
        return path is null ? null : new(path, Read(path), ReadDropIns(name), LinkedInto(name, "wants"), LinkedInto(name, "requires"));
    }

    /// <summary>
    /// Returns true for a daemon of the host whose only unit file comes from a package. A unit that requires docker.service means the Docker of the host, and
    /// unitd must not start a second one. The file of the package counts only if the daemon is a main unit of unitd, was enabled with <c>enable</c>, or
    /// has the drop-in <see cref="DropInNames.OwnDaemon"/>.
    /// </summary>
    public bool IsOfHost(string name) => HostStandIns.Daemons.Contains(name) && !Directories.Any(directory => File.Exists(Path.Combine(directory, name))) && !options.MainUnits.Contains(name)
        && !DirectoriesOf(name).Any(directory => File.Exists(Path.Combine(directory, $"{name}.d", DropInNames.OwnDaemon)))
        && !(Directory.Exists(EnabledDirectory) && Directory.EnumerateFiles(EnabledDirectory, name, SearchOption.AllDirectories).Any());

    /// <summary>The names of units that are linked into a target's .wants or .requires directories.</summary>
    public ImmutableArray<string> LinkedInto(string name, string kind) =>
    [
        .. DirectoriesOf(name).Select(directory => Path.Combine(directory, $"{name}.{kind}")).Where(Directory.Exists)
            .SelectMany(Directory.EnumerateFileSystemEntries).Select(path => Path.GetFileName(path)).Distinct().Order(StringComparer.Ordinal),
    ];

    /// <summary>Returns the names of all unit files, including names that links give to a unit.</summary>
    public IEnumerable<string> Names() => NamesIn(Directories).Union(NamesIn(options.PackagePath).Except(HostStandIns.Targets));

    private static IEnumerable<string> NamesIn(IEnumerable<string> directories) => directories.Where(Directory.Exists).SelectMany(Directory.EnumerateFiles)
        .Select(path => Path.GetFileName(path)).Where(UnitName.HasType);

    private string? FindFile(string name) => DirectoriesOf(name).Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists);

    /// <summary>
    /// Reads the drop-ins in the order of their file names. If a name occurs twice, the drop-in of the unit counts before that of its template, and that before
    /// the drop-in of the unit type.
    /// </summary>
    private ImmutableArray<(string Path, string Text)> ReadDropIns(string name)
    {
        string?[] levels = [UnitName.Suffix(name), UnitName.Template(name), name];
        var files = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (string level in levels.OfType<string>())
        {
            foreach (string directory in DirectoriesOf(name).Reverse().Select(directory => Path.Combine(directory, $"{level}.d")).Where(Directory.Exists))
            {
                foreach (string path in Directory.EnumerateFiles(directory, "*.conf").Where(File.Exists))
                {
                    files[Path.GetFileName(path)] = path;
                }
            }
        }

        return [.. files.Values.Select(path => (path, Read(path)))];
    }

    private static string Read(string path) => TextFile.Read(path, TypedUnitFile.Largest).WithOwnLineEnds;
}
