using System.Globalization;
using System.Text.Json;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>What an engine knows of an image.</summary>
/// <param name="Tagged">When it last got a tag. Podman tells only when it was created.</param>
/// <param name="Digests">Its names of the form REPOSITORY@DIGEST.</param>
/// <param name="Volumes">The directories that it declares for its data.</param>
public sealed record ImageFacts(string Id, string Architecture, DateTimeOffset Tagged, string[] Digests, string[] Volumes)
{
    /// <summary>The digests of the uncompressed layers, from the bottom.</summary>
    public string[] Layers { get; init; } = [];

    /// <summary>About the bytes of its saved layers.</summary>
    public long Size { get; init; }

    /// <summary>The directory of its top layer. Null in containerd's store.</summary>
    public string? Directory { get; init; }

    /// <summary>Docker 28 describes an image without its configuration if containerd's store lacks one of its files.</summary>
    public bool IsWhole => Architecture.Length > 0;

    /// <summary>Returns null if the engine lacks the image.</summary>
    /// <exception cref="EngineException">The engine cannot tell.</exception>
    public static async Task<ImageFacts?> ReadAsync(EngineClient client, string image, CancellationToken cancel)
    {
        try
        {
            using var json = JsonDocument.Parse(string.Concat(await client.RunAsync(["image", "inspect", image], cancel)));
            return Read(json.RootElement.EnumerateArray().First());
        }
        catch (EngineException failure) when (MeansMissing(failure.Message))
        {
            return null;
        }
        catch (Exception odd) when (odd is JsonException or InvalidOperationException)
        {
            throw new EngineException($"{client.Engine} describes {image} in an unknown form", odd);
        }
    }

    /// <summary>Both clients have one exit code for all failures.</summary>
    private static bool MeansMissing(string reason) =>
        reason.Contains("no such image", StringComparison.OrdinalIgnoreCase) || reason.Contains("not known", StringComparison.Ordinal);

    private static ImageFacts Read(JsonElement image) => new(
        Find(image, "Id")?.GetString() ?? "",
        Find(image, "Architecture")?.GetString() ?? "",
        ReadTime(Find(Find(image, "Metadata"), "LastTagTime")) ?? ReadTime(Find(image, "Created")) ?? default,
        [.. Find(image, "RepoDigests")?.EnumerateArray().Select(name => $"{name}") ?? []],
        [.. Find(Find(image, "Config"), "Volumes")?.EnumerateObject().Select(volume => volume.Name) ?? []])
    {
        Layers = [.. Find(Find(image, "RootFS"), "Layers")?.EnumerateArray().Select(layer => $"{layer}") ?? []],
        Size = Find(image, "Size")?.GetInt64() ?? 0,
        Directory = Find(Find(Find(image, "GraphDriver"), "Data"), "UpperDir")?.GetString(),
    };

    /// <summary>Docker writes the year 1 for an unknown time.</summary>
    private static DateTimeOffset? ReadTime(JsonElement? text) =>
        DateTimeOffset.TryParse(text?.GetString(), CultureInfo.InvariantCulture, out var time) && time.Year > 1 ? time : null;

    internal static JsonElement? Find(JsonElement? parent, string name) =>
        parent is { } found && found.TryGetProperty(name, out var member) && member.ValueKind != JsonValueKind.Null ? member : null;
}
