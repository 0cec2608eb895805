using Coreutil.Applets.Fleetctl.Loading;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Shipping;

/// <summary>The local paths and images of one command. Each is packed once, and uploaded only if the members lack it.</summary>
/// <param name="pushesImages">The images of registries come from the local engine too.</param>
internal sealed class Shipment(IFleetApi api, AppletContext context, bool pushesImages = false) : IDisposable
{
    private readonly ImagePins _images = new(api, context, pushesImages);
    private readonly OrderedDictionary<(string Directory, string Path), Parcel> _parcels = [];
    private readonly HashSet<string> _delivered = new(StringComparer.Ordinal);

    public FleetdRevision Revision { get; } = new(api);

    private IEnumerable<Parcel> Parcels => _parcels.Values.Concat(_images.Parcels);

    /// <summary>Returns the directory where a unit file's paths begin. An instance that links to its template has that one's.</summary>
    public static string DirectoryOf(string unitPath)
    {
        string path = Path.GetFullPath(unitPath);
        return Path.GetDirectoryName(File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path)!;
    }

    /// <summary>Returns the file with a line <c>Fetch=cluster:NAME sha256:SUM</c> for each local path. It sends nothing.</summary>
    /// <param name="directory">The result of <see cref="DirectoryOf"/>.</param>
    /// <exception cref="FleetApiException">A path cannot be packed.</exception>
    public UnitFile Pack(UnitFile file, string directory, CancellationToken cancel)
    {
        return new([.. file.Options.Select(Replace)]);

        UnitOption Replace(UnitOption option) =>
            LocalFetch.Of(option) is { } local ? option with { Value = Pack(local, directory, cancel) } : option;
    }

    /// <summary>Returns the file as the registry will have it, with checksums for its paths and its image. It uploads nothing.</summary>
    /// <exception cref="FleetApiException">The fleetd is too old for the file, or a path or the image cannot be packed.</exception>
    public async Task<UnitFile> PrepareAsync(LocalUnit unit, CancellationToken cancel)
    {
        await Revision.RequireAsync(unit.File, cancel);
        var packed = Pack(unit.File, DirectoryOf(unit.Path), cancel);
        return await _images.PinAsync(unit.Name, packed, cancel);
    }

    /// <summary>Completes when a majority of the members has all that was packed.</summary>
    /// <exception cref="FleetApiException">It has not.</exception>
    public Task UploadAsync(CancellationToken cancel) => UploadAsync(Parcels, cancel);

    /// <summary>Like <see cref="UploadAsync(CancellationToken)"/>, for the paths of one packed file.</summary>
    public Task UploadAsync(UnitFile packed, CancellationToken cancel) =>
        UploadAsync(Parcels.IntersectBy(FileUses.ItemsOf(packed).Select(item => item.Sha256), parcel => parcel.Sum), cancel);

    public void Dispose()
    {
        _images.Dispose();
        foreach (var parcel in _parcels.Values)
        {
            parcel.Dispose();
        }
    }

    private static FleetApiException Refusal(string label, string cause, Exception? inner = null) =>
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

    private string Pack(LocalFetch local, string directory, CancellationToken cancel)
    {
        string path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(local.Path, directory));
        bool isDirectory = Directory.Exists(path);
        CheckOptions(local, isDirectory);
        try
        {
            if (!_parcels.TryGetValue((directory, path), out var parcel))
            {
                _parcels[(directory, path)] = parcel = isDirectory
                    ? Parcel.OfDirectory(local.Path, new(path, directory, cancel), context, cancel)
                    : Parcel.OfFile(local.Path, path);
            }

            return local.LineFor(isDirectory ? local.ArchiveName : local.Name, parcel.Sum);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw Refusal(local.Path, failure.Reason(), failure);
        }
    }

    private async Task UploadAsync(IEnumerable<Parcel> parcels, CancellationToken cancel)
    {
        // The layers of an image share their label.
        foreach (var parts in parcels.GroupBy(parcel => parcel.Label))
        {
            var sent = new List<long>();
            try
            {
                foreach (var parcel in parts.Where(parcel => !_delivered.Contains(parcel.Sum)))
                {
                    if (await DeliverAsync(api.Files ?? throw new UploadException(UploadRule.NeedsFleetd), parcel, cancel))
                    {
                        sent.Add(parcel.Length);
                    }

                    _delivered.Add(parcel.Sum);
                }
            }
            catch (UploadException failure)
            {
                throw Refusal(parts.Key, failure.Message, failure);
            }

            if (sent.Count > 0)
            {
                string size = sent.Sum() < 1024 ? $"{sent.Sum()} bytes" : Resources.Size(sent.Sum());
                await context.Error.WriteLineAsync($"Uploaded {parts.Key} ({size})".AsMemory(), cancel);
            }
        }
    }

    /// <summary>Returns false if the members had it already.</summary>
    private async Task<bool> DeliverAsync(IFilesApi files, Parcel parcel, CancellationToken cancel)
    {
        if (await ReplicateAsync(files, parcel, cancel))
        {
            return false;
        }

        parcel.Content.Position = 0;
        using (context.Progress?.Begin(() => Parcel.Describe($"Uploading {parcel.Label}", parcel.Content.Position, parcel.Length)))
        {
            await files.UploadAsync(parcel.Sum, parcel.Content, parcel.Length, cancel);
        }

        if (!await ReplicateAsync(files, parcel, cancel))
        {
            throw new UploadException("the member that has received it was lost before others had a copy: try it again");
        }

        return true;
    }

    private async Task<bool> ReplicateAsync(IFilesApi files, Parcel parcel, CancellationToken cancel)
    {
        using var step = context.Progress?.Begin(() => PlainText.Of($"Waiting for the members' copies of {parcel.Label}"));
        return await files.ReplicateAsync(parcel.Sum, cancel);
    }
}
