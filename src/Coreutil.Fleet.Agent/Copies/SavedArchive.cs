using System.Formats.Tar;
using System.Text.Json;
using Coreutil.Fleet.Containers;

namespace Coreutil.Fleet.Copies;

/// <summary>Takes apart the output of <c>docker save</c> or <c>podman save</c>. All their formats have a manifest.json.</summary>
/// <param name="store">Keeps one file, and returns its checksum. Those that are no part of the image go like any unused upload.</param>
internal sealed class SavedArchive(Func<Stream, CancellationToken, Task<string>> store)
{
    private readonly Dictionary<string, string> _sums = new(StringComparer.Ordinal);

    // A layer that occurs twice can be a link.
    private readonly Dictionary<string, string> _links = new(StringComparer.Ordinal);

    public async Task ReadAsync(Stream archive, CancellationToken cancel)
    {
        await using var reader = new TarReader(archive, leaveOpen: true);
        while (await reader.GetNextEntryAsync(copyData: false, cancel) is { } entry)
        {
            string path = Path.GetFullPath(entry.Name, "/");
            if (entry.EntryType == TarEntryType.SymbolicLink)
            {
                _links[path] = Path.GetFullPath(entry.LinkName, Path.GetDirectoryName(path)!);
            }
            else if (entry.DataStream is { } content)
            {
                _sums[path] = await store(content, cancel);
            }
        }
    }

    /// <summary>Returns the checksums of the configuration, and then of the layers from the bottom.</summary>
    /// <param name="open">Opens a stored file by its checksum.</param>
    /// <exception cref="EngineException">The archive is incomplete.</exception>
    public string[] ListParts(Func<string, Stream> open)
    {
        try
        {
            using var file = open(SumOf("manifest.json"));
            using var manifest = JsonDocument.Parse(file);
            var image = manifest.RootElement.EnumerateArray().Single();
            return [.. image.GetProperty("Layers").EnumerateArray().Prepend(image.GetProperty("Config")).Select(path => SumOf($"{path}"))];
        }
        catch (Exception odd) when (odd is JsonException or InvalidOperationException or KeyNotFoundException)
        {
            throw new EngineException("the engine has saved the image in an unknown form", odd);
        }
    }

    private string SumOf(string entry)
    {
        string path = Path.GetFullPath(entry, "/");
        return _sums.GetValueOrDefault(_links.GetValueOrDefault(path, path))
            ?? throw new EngineException($"the engine has saved the image without {entry}");
    }
}
