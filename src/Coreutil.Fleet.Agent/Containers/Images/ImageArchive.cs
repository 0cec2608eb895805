using System.Formats.Tar;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>Writes an image in the form that <c>docker load</c> and <c>podman load</c> read. It may lack layers.</summary>
internal sealed class ImageArchive(Stream output, PinnedImage image, string tag) : IAsyncDisposable
{
    private const string ManifestType = "application/vnd.docker.distribution.manifest.v2+json";
    private const string ConfigType = "application/vnd.docker.container.image.v1+json";

    // With this type, containerd finds the compression of a layer by itself.
    private const string LayerType = "application/vnd.docker.image.rootfs.diff.tar";

    private readonly TarWriter _tar = new(output, leaveOpen: true);
    private readonly Dictionary<string, (string Path, long Length)> _files = new(StringComparer.Ordinal);

    public Task AddAsync(string sum, Stream content, CancellationToken cancel)
    {
        _files[sum] = ($"blobs/sha256/{sum}", content.Length);
        return WriteAsync(_files[sum].Path, content, cancel);
    }

    /// <summary>Podman demands a file for each layer. No engine reads it if it has the layer, and each refuses it otherwise.</summary>
    public Task LeaveOutAsync(string sum, long length, CancellationToken cancel)
    {
        _files[sum] = ($"present-{sum}", length);
        return WriteAsync(_files[sum].Path, "", cancel);
    }

    /// <summary>
    /// Names each layer by its checksum (OCI Image Layout). Without this, containerd's store would record the empty files as the layers,
    /// and exchange others for compressed copies that the next version cannot name. Docker's classic store ignores it.
    /// </summary>
    public async Task AddIndexAsync(CancellationToken cancel)
    {
        string config = Describe(ConfigType, image.Uploads[0]);
        string layers = string.Join(", ", image.Uploads[1..].Select(layer => Describe(LayerType, layer)));
        byte[] manifest = Encoding.UTF8.GetBytes(
            $$"""{ "schemaVersion": 2, "mediaType": "{{ManifestType}}", "config": {{config}}, "layers": [{{layers}}] }""");
        string sum = Convert.ToHexStringLower(SHA256.HashData(manifest));
        await AddAsync(sum, new MemoryStream(manifest), cancel);

        string named = Describe(ManifestType, sum, more: $$""", "annotations": { "io.containerd.image.name": "{{tag}}" }""");
        await WriteAsync("index.json", $$"""{ "schemaVersion": 2, "manifests": [{{named}}] }""", cancel);
        await WriteAsync("oci-layout", """{ "imageLayoutVersion": "1.0.0" }""", cancel);
    }

    /// <summary>The manifest comes last, so a part of the archive gives no image.</summary>
    public Task FinishAsync(CancellationToken cancel)
    {
        string[] paths = [.. image.Uploads.Select(sum => $"\"{_files[sum].Path}\"")];
        string layers = string.Join(", ", paths[1..]);
        return WriteAsync("manifest.json", $$"""[{ "Config": {{paths[0]}}, "RepoTags": ["{{tag}}"], "Layers": [{{layers}}] }]""", cancel);
    }

    public ValueTask DisposeAsync() => _tar.DisposeAsync();

    private string Describe(string type, string sum, string more = "") =>
        $$"""{ "mediaType": "{{type}}", "digest": "sha256:{{sum}}", "size": {{_files[sum].Length}}{{more}} }""";

    private Task WriteAsync(string name, string text, CancellationToken cancel) =>
        WriteAsync(name, new MemoryStream(Encoding.UTF8.GetBytes(text)), cancel);

    private Task WriteAsync(string name, Stream content, CancellationToken cancel) =>
        _tar.WriteEntryAsync(new UstarTarEntry(TarEntryType.RegularFile, name) { DataStream = content }, cancel);
}
