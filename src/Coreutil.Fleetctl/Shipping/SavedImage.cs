using System.Formats.Tar;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>The files in an archive of <c>docker save</c> or <c>podman save</c>. All their formats have a manifest.json.</summary>
/// <param name="architecture">Chooses among the platforms, if the archive has several.</param>
/// <param name="cluster">No large file that it has is kept here.</param>
internal sealed class SavedImage(string name, string architecture, IFilesApi? cluster, AppletContext context) : IDisposable
{
    private readonly Dictionary<string, Parcel> _files = new(StringComparer.Ordinal);

    // A layer that occurs twice can be a link.
    private readonly Dictionary<string, string> _links = new(StringComparer.Ordinal);

    /// <summary>The configuration, and then the layers from the bottom.</summary>
    public Parcel[] Parts { get; private set; } = [];

    public ImageConfig Configuration { get; private set; } = new("", [], []);

    /// <summary>Returns true if the cluster has all parts, so that no archive is needed.</summary>
    public async Task<bool> TryFindInClusterAsync(ExportSummary expected, CancellationToken cancel)
    {
        foreach (string sum in expected.Sums)
        {
            if (!await IsInClusterAsync(sum, cancel))
            {
                return false;
            }
        }

        Parts = [.. expected.Sums.Select(sum => new Parcel(name, sum, content: null))];
        Configuration = new(architecture, Layers: [], expected.Volumes);
        return true;
    }

    /// <exception cref="IOException">The archive is incomplete, or cannot be kept.</exception>
    public async Task ReadAsync(Stream archive, CancellationToken cancel)
    {
        try
        {
            await CopyEntriesAsync(archive, cancel);
            string[] paths = FindInManifest();
            if (!Fits(paths[0]))
            {
                paths = FindInIndex("/index.json") ?? paths;
            }

            Parts = [.. paths.Select(Find)];
            Configuration = ImageConfig.Read(Parts[0].Content) ?? throw new JsonException();

            // Docker with containerd's store can leave out layers without a word.
            if (Parts.Length - 1 != Configuration.Layers.Length)
            {
                throw Incomplete("all layers");
            }
        }
        catch (Exception odd) when (odd is JsonException or InvalidOperationException or KeyNotFoundException or InvalidDataException)
        {
            throw new IOException("the engine has saved it in an unknown form: push it to a registry", odd);
        }
    }

    public void Dispose()
    {
        foreach (var file in _files.Values)
        {
            file.Dispose();
        }
    }

    private static JsonDocument Parse(Parcel file)
    {
        file.Content.Position = 0;
        return file.Length > ImageConfig.LargestJson ? throw new JsonException() : JsonDocument.Parse(file.Content);
    }

    private static string PathOf(JsonElement descriptor) => $"/blobs/{descriptor.GetProperty("digest")}".Replace(':', '/');

    private static IOException Incomplete(string part) => new($"the engine has saved it without {part}: build or pull it again");

    private async Task CopyEntriesAsync(Stream archive, CancellationToken cancel)
    {
        long done = 0;
        using var step = context.Progress?.Begin(() => PlainText.Of($"Reading {name}: {Resources.Size(done)}"));
        await using var reader = new TarReader(archive, leaveOpen: true);
        while (await reader.GetNextEntryAsync(copyData: false, cancel) is { } entry)
        {
            string path = Path.GetFullPath(entry.Name, "/");
            if (entry.EntryType == TarEntryType.SymbolicLink)
            {
                _links[path] = Path.GetFullPath(entry.LinkName, Path.GetDirectoryName(path)!);
            }
            else if (entry.DataStream is { } content && !_files.ContainsKey(path))
            {
                _files[path] = await ReadEntryAsync(path, content, cancel);
                done += entry.Length;
            }
        }
    }

    /// <summary>A small file is always kept, because it may describe the others.</summary>
    private async Task<Parcel> ReadEntryAsync(string path, Stream content, CancellationToken cancel)
    {
        if (content.Length <= ImageConfig.LargestJson)
        {
            return Parcel.OfStream(name, content, context);
        }

        // Podman and Docker name a layer by its checksum. Before Docker 25, a layer's folder is named by a hash that includes the checksum.
        bool isInFolder = path.Split('/') is ["", { Length: FetchItem.SumDigits }, "layer.tar"];
        var cache = new ExportCache(context);
        string? known = isInFolder ? cache.Find(path)?.Sums[0] : Path.GetFileNameWithoutExtension(path);
        if (known is { Length: FetchItem.SumDigits } && await IsInClusterAsync(known, cancel))
        {
            // TarReader would skip it in steps of 4 KiB.
            await content.CopyToAsync(Stream.Null, cancel);
            return new(name, known, content: null);
        }

        var file = Parcel.OfStream(name, content, context);
        if (known is null)
        {
            cache.Add(path, new([file.Sum], Volumes: []));
        }

        if (file.Sum == known || !await IsInClusterAsync(file.Sum, cancel))
        {
            return file;
        }

        file.Dispose();
        return new(name, file.Sum, content: null);
    }

    /// <summary>A refusal counts as no. A dry run needs no right to files, and an upload will name the cause.</summary>
    private async Task<bool> IsInClusterAsync(string sum, CancellationToken cancel)
    {
        try
        {
            return cluster is not null && await cluster.ReplicateAsync(sum, cancel);
        }
        catch (Exception refusal) when (refusal is UploadException or FleetApiException)
        {
            return false;
        }
    }

    /// <summary>Returns the paths of the parts for the platform that the engine prefers.</summary>
    private string[] FindInManifest()
    {
        using var manifest = Parse(Find("manifest.json"));
        var image = manifest.RootElement.EnumerateArray().Single();
        return [$"{image.GetProperty("Config")}", .. image.GetProperty("Layers").EnumerateArray().Select(layer => $"{layer}")];
    }

    /// <summary>Searches an index or a manifest (OCI Image Layout). An index also names platforms that were never pulled.</summary>
    private string[]? FindInIndex(string path)
    {
        if (!_files.TryGetValue(path, out var file))
        {
            return null;
        }

        using var json = Parse(file);
        if (json.RootElement.TryGetProperty("manifests", out var entries))
        {
            return entries.EnumerateArray().Select(PathOf).Select(FindInIndex).FirstOrDefault(paths => paths is not null);
        }

        string config = PathOf(json.RootElement.GetProperty("config"));
        return Fits(config) ? [config, .. json.RootElement.GetProperty("layers").EnumerateArray().Select(PathOf)] : null;
    }

    private bool Fits(string config) =>
        _files.TryGetValue(Path.GetFullPath(config, "/"), out var file) && ImageConfig.Read(file.Content)?.Architecture == architecture;

    private Parcel Find(string entry)
    {
        string path = Path.GetFullPath(entry, "/");
        return _files.GetValueOrDefault(_links.GetValueOrDefault(path, path)) ?? throw Incomplete(entry);
    }
}
