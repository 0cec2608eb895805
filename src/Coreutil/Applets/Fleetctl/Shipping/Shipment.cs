using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Shipping;

/// <summary>The paths of <c>Fetch=./PATH</c> in one command. Each is packed once, and uploaded only if the members lack it.</summary>
internal sealed class Shipment(IFleetApi api, AppletContext context) : IDisposable
{
    private readonly OrderedDictionary<(string Directory, string Path), Parcel> _parcels = [];
    private readonly HashSet<string> _delivered = new(StringComparer.Ordinal);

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

    /// <summary>Completes when a majority of the members has all that was packed.</summary>
    /// <exception cref="FleetApiException">It has not.</exception>
    public Task UploadAsync(CancellationToken cancel) => UploadAsync(_parcels.Values, cancel);

    /// <summary>Like <see cref="UploadAsync(CancellationToken)"/>, for the paths of one packed file.</summary>
    public Task UploadAsync(UnitFile packed, CancellationToken cancel) =>
        UploadAsync(_parcels.Values.IntersectBy(FileUses.ItemsOf(packed).Select(item => item.Sha256), parcel => parcel.Sum), cancel);

    public void Dispose()
    {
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
        foreach (var parcel in parcels.Where(parcel => !_delivered.Contains(parcel.Sum)))
        {
            try
            {
                await DeliverAsync(api.Files ?? throw new UploadException(UploadRule.NeedsFleetd), parcel, cancel);
                _delivered.Add(parcel.Sum);
            }
            catch (UploadException failure)
            {
                throw Refusal(parcel.Label, failure.Message, failure);
            }
        }
    }

    private async Task DeliverAsync(IFilesApi files, Parcel parcel, CancellationToken cancel)
    {
        if (await ReplicateAsync(files, parcel, cancel))
        {
            return;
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

        string size = parcel.Length < 1024 ? $"{parcel.Length} bytes" : Resources.Size(parcel.Length);
        await context.Error.WriteLineAsync($"Uploaded {parcel.Label} ({size})".AsMemory(), cancel);
    }

    private async Task<bool> ReplicateAsync(IFilesApi files, Parcel parcel, CancellationToken cancel)
    {
        using var step = context.Progress?.Begin(() => PlainText.Of($"Waiting for the members' copies of {parcel.Label}"));
        return await files.ReplicateAsync(parcel.Sum, cancel);
    }
}
