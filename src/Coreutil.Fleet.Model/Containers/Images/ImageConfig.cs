using System.Text.Json;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>The configuration file of an image (OCI Image Configuration).</summary>
/// <param name="Layers">The digests of the uncompressed layers, from the bottom. The engines know a layer by these.</param>
/// <param name="Volumes">The directories that the image declares for its data.</param>
public sealed record ImageConfig(string Architecture, string[] Layers, string[] Volumes)
{
    public const int LargestJson = 16 << 20;

    /// <summary>Returns null for a file in another form.</summary>
    public static ImageConfig? Read(Stream file)
    {
        if (file.Length > LargestJson)
        {
            return null;
        }

        try
        {
            file.Position = 0;
            using var json = JsonDocument.Parse(file);
            var layers = json.RootElement.GetProperty("rootfs").GetProperty("diff_ids");
            var volumes = ImageFacts.Find(ImageFacts.Find(json.RootElement, "config"), "Volumes");
            return new(
                ImageFacts.Find(json.RootElement, "architecture")?.GetString() ?? "",
                [.. layers.EnumerateArray().Select(layer => $"{layer}")],
                [.. volumes?.EnumerateObject().Select(volume => volume.Name) ?? []]);
        }
        catch (Exception odd) when (odd is JsonException or InvalidOperationException or KeyNotFoundException)
        {
            return null;
        }
    }
}
