namespace Coreutil.Fleet.Registry.Records;

/// <summary>What one member keeps of an image from a registry, or of a download. Only that member writes it.</summary>
/// <param name="Origin">The key of the image or download.</param>
/// <param name="Files">Their checksums among the uploads. An image has its configuration, and then its layers from the bottom.</param>
/// <param name="Length">The bytes of all files.</param>
/// <param name="Architecture">Null for a download.</param>
/// <param name="Failure">Why the member has no files, or null.</param>
public sealed record OriginCopy(
    string Origin, string Machine, string[] Files, long Length = 0, string? Architecture = null, string? Failure = null)
{
    /// <param name="architecture">Empty if it is unknown.</param>
    public bool Serves(string architecture) =>
        Files is not [] && (Architecture is null || architecture is "" || Architecture == architecture);
}
