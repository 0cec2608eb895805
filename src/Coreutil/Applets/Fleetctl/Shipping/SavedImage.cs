using System.Formats.Tar;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Applets.Fleetctl.Shipping;

/// <summary>The files in an archive of <c>docker save</c> or <c>podman save</c>. All their formats have a manifest.json.</summary>
internal sealed class SavedImage(string name, AppletContext context) : IDisposable
{
    private const int LargestJson = 16 << 20;

    private readonly Dictionary<string, Parcel> _files = new(StringComparer.Ordinal);

    // A layer that occurs twice can be a link.
    private readonly Dictionary<string, string> _links = new(StringComparer.Ordinal);

    /// <summary>The configuration, and then the layers from the bottom.</summary>
    public Parcel[] Parts { get; private set; } = [];

    /// <exception cref="IOException">The archive is incomplete, or cannot be kept.</exception>
    public async Task ReadAsync(Stream archive, CancellationToken cancel)
    {
        try
        {
            await CopyEntriesAsync(archive, cancel);
            Parts = FindParts();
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
        return file.Length > LargestJson ? throw new JsonException() : JsonDocument.Parse(file.Content);
    }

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
                _files[path] = Parcel.OfWritten(name, content.CopyTo, context);
                done += entry.Length;
            }
        }
    }

    private Parcel[] FindParts()
    {
        using var manifest = Parse(Find("manifest.json"));
        var image = manifest.RootElement.EnumerateArray().Single();
        var config = Find($"{image.GetProperty("Config")}");
        Parcel[] layers = [.. image.GetProperty("Layers").EnumerateArray().Select(layer => Find($"{layer}"))];

        // Docker with containerd's store can leave out layers without a word.
        using var described = Parse(config);
        int expected = described.RootElement.GetProperty("rootfs").GetProperty("diff_ids").GetArrayLength();
        return layers.Length == expected ? [config, .. layers] : throw Incomplete("all layers");
    }

    private Parcel Find(string entry)
    {
        string path = Path.GetFullPath(entry, "/");
        return _files.GetValueOrDefault(_links.GetValueOrDefault(path, path)) ?? throw Incomplete(entry);
    }
}
