using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Packs the local paths of unit files, each of them once. It needs no cluster.</summary>
public sealed class PackedPaths(AppletContext context) : IDisposable
{
    private readonly OrderedDictionary<(string Directory, string Path), Parcel> _parcels = [];
    private readonly Dictionary<(string Directory, string Path), SourceTree> _trees = [];
    private readonly Dictionary<string, Harm[]> _harms = new(StringComparer.Ordinal);

    public IEnumerable<Parcel> Parcels => _parcels.Values;

    /// <summary>Returns the file with a line <c>Fetch=cluster:NAME sha256:SUM</c> for each local path. It sends nothing.</summary>
    /// <param name="directory">The result of <see cref="UnitSource.DirectoryOf"/>.</param>
    /// <exception cref="FleetApiException">A path cannot be packed.</exception>
    public UnitFile Pack(UnitFile file, string directory, CancellationToken cancel)
    {
        return new([.. file.Options.Select(Replace)]);

        UnitOption Replace(UnitOption option) =>
            LocalFetch.Of(option) is { } local ? option with { Value = Pack(local, directory, cancel) } : option;
    }

    /// <summary>Like <see cref="Pack(UnitFile, string, CancellationToken)"/>, and checks the unit's programs in the upload.</summary>
    /// <exception cref="FleetApiException">A path cannot be packed, or the unit could not start.</exception>
    public UnitFile PackToRun(string unit, UnitFile file, string directory, CancellationToken cancel) =>
        Inspect(unit, file, directory, cancel).File;

    /// <summary>Returns the unit with the file of <see cref="PackToRun"/>, and with the harms of its uploads.</summary>
    /// <exception cref="FleetApiException">A path cannot be packed, or the unit could not start.</exception>
    public LocalUnit Judge(LocalUnit unit, CancellationToken cancel)
    {
        var (packed, harms) = Inspect(unit.Name, unit.File, UnitSource.DirectoryOf(unit.Path), cancel);
        return unit with { File = packed, Harms = [.. unit.Harms, .. harms] };
    }

    public void Dispose()
    {
        foreach (var parcel in _parcels.Values)
        {
            parcel.Dispose();
        }
    }

    public static FleetApiException Refusal(string label, string cause, Exception? inner = null) =>
        new($"cannot ship {label}: {cause}", inner);

    private static void CheckOptions(LocalFetch local, bool isDirectory)
    {
        // A specifier becomes a plain name later.
        string sample = (local with { Options = local.Options.Replace('%', '_') }).Sample;
        var item = FetchItem.Parse(sample) ?? throw Refusal(local.Path, $"its line {FetchItem.FindError(sample)}");
        if (isDirectory && item.Format is not null)
        {
            throw Refusal(local.Path, "it is a directory, and format= is only for a file: remove that");
        }
    }

    private static string PathOf(LocalFetch local, string directory) =>
        Path.TrimEndingDirectorySeparator(Path.GetFullPath(local.Path, directory));

    private (UnitFile File, Harm[] Harms) Inspect(string unit, UnitFile file, string directory, CancellationToken cancel)
    {
        var packed = Pack(file, directory, cancel);
        if (!file.Options.Any(option => LocalFetch.Of(option) is not null))
        {
            return (packed, []);
        }

        // The instances of a template share its file.
        string service = Instance.ServiceOf(unit);
        string identity = $"{service} {packed.Serialise()}";
        try
        {
            return (packed, _harms[identity] = _harms.GetValueOrDefault(identity)
                ?? [.. FindPrivateFiles(file, directory), .. CheckPrograms(service, file, directory)]);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw Refusal(service, failure.Reason(), failure);
        }
    }

    private IEnumerable<Harm> FindPrivateFiles(UnitFile file, string directory)
    {
        return file.Options.Select(LocalFetch.Of).OfType<LocalFetch>().Select(Find).OfType<Harm>();

        Harm? Find(LocalFetch local) => _trees.TryGetValue((directory, PathOf(local, directory)), out var tree)
            ? PrivateUploads.FindInDirectory(local.Path, tree)
            : PrivateUploads.FindInFile(local.Path, new(PathOf(local, directory)), directory, HasVariables(local));

        bool HasVariables(LocalFetch local) => FetchItem.Parse(local.Sample) is { Subdirectory: [_, ..] place }
            && file.Values(ContainerSection.Stored, "EnvironmentFile").Any(line => line.Contains($"}}/{place}/", StringComparison.Ordinal));
    }

    /// <summary>Prints the notes, and returns the harms.</summary>
    private List<Harm> CheckPrograms(string service, UnitFile file, string directory)
    {
        var harms = new List<Harm>();
        foreach (var problem in new ShippedPrograms(ListFiles(file, directory), directory).FindProblems(file))
        {
            string text = PlainText.Of($"{service}: {problem.Text}");
            if (problem.IsRefusal)
            {
                throw new FleetApiException(text);
            }

            if (problem.IsHarm)
            {
                harms.Add(new(text, Advice: "If a command may fail, write - before its program."));
            }
            else
            {
                context.Error.Note(text);
            }
        }

        return harms;
    }

    private ShippedFiles ListFiles(UnitFile file, string directory)
    {
        var files = new ShippedFiles();
        foreach (string line in file.ListValues(XFleetRequirements.Section, "Fetch"))
        {
            var local = LocalFetch.Of(new(XFleetRequirements.Section, "Fetch", line));
            var item = FetchItem.Parse(local?.Sample ?? line);
            if (local is null || item is null)
            {
                files.AddUnknown(item);
            }
            else if (_trees.TryGetValue((directory, PathOf(local, directory)), out var tree))
            {
                files.AddTree(item, tree);
            }
            else
            {
                files.AddFile(item, PathOf(local, directory));
            }
        }

        return files;
    }

    private Parcel PackDirectory(string label, string path, string directory, CancellationToken cancel)
    {
        var tree = new SourceTree(path, directory, cancel);
        _trees[(directory, path)] = tree;
        return Parcel.OfDirectory(label, tree, context, cancel);
    }

    private string Pack(LocalFetch local, string directory, CancellationToken cancel)
    {
        string path = PathOf(local, directory);
        bool isDirectory = Directory.Exists(path);
        CheckOptions(local, isDirectory);
        try
        {
            if (!_parcels.TryGetValue((directory, path), out var parcel))
            {
                _parcels[(directory, path)] = parcel = isDirectory
                    ? PackDirectory(local.Path, path, directory, cancel)
                    : Parcel.OfFile(local.Path, path, context);
            }

            return local.LineFor(isDirectory ? local.ArchiveName : local.Name, parcel.Sum);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw Refusal(local.Path, failure.Reason(), failure);
        }
    }
}
