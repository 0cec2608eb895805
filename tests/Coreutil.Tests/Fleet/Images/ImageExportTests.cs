using System.Security.Cryptography;
using System.Text;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Tests.Fleet.Fetching;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/container-files.md, "Images".
public sealed class ImageExportTests : IFilesApi, IDisposable
{
    private const string IdInContainerd = "sha256:index";

    private static readonly byte[] _layer = new byte[ImageConfig.LargestJson + 1];
    private static readonly byte[] _config =
        """{ "architecture": "amd64", "rootfs": { "diff_ids": ["1"] }, "config": { "Volumes": { "/my data": {} } } }"""u8.ToArray();

    private static readonly string[] _sums = [SumOf(_config), SumOf(_layer)];

    private readonly FakeEngine _docker = new();
    private readonly HashSet<string> _inCluster = [];
    private bool _isRefusing;

    private int Exports => _docker.CallsOf("save").Length;

    private string CacheFile => $"{_docker.Root}/.cache/fleetctl/exports";

    [Theory]
    [InlineData(true, true, 0)]
    [InlineData(true, false, 1)]
    [InlineData(false, true, 1)]
    public async Task An_image_is_exported_unless_the_cluster_has_each_part(bool hasConfig, bool hasLayer, int exports)
    {
        _inCluster.UnionWith(_sums.Where((_, index) => index == 0 ? hasConfig : hasLayer));

        await SaveAndCheckAsync();

        Assert.Equal(exports, Exports);
        Assert.False(File.Exists(CacheFile));
    }

    [Fact]
    public async Task An_image_in_the_store_of_containerd_is_exported_once_and_again_for_another_cluster()
    {
        await SaveAndCheckAsync(IdInContainerd);
        _inCluster.UnionWith(_sums);
        await SaveAndCheckAsync(IdInContainerd);
        Assert.Equal(1, Exports);

        await SaveAndCheckAsync("sha256:other");
        Assert.Equal(2, Exports);

        _inCluster.Clear();
        await SaveAndCheckAsync(IdInContainerd);
        Assert.Equal(3, Exports);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(IdInContainerd)]
    public async Task The_parts_of_one_platform_do_not_stand_for_another(string? id)
    {
        _inCluster.UnionWith(_sums);
        await SaveAndCheckAsync(id);

        await SaveAndCheckAsync(id, "arm64");
        await SaveAndCheckAsync(id, "arm64");

        Assert.Equal(2, _docker.CallsOf("save --platform=linux/arm64").Length);
    }

    [Fact]
    public async Task A_cut_or_unusable_cache_costs_only_an_export()
    {
        _inCluster.UnionWith(_sums);
        await SaveAndCheckAsync(IdInContainerd);

        File.WriteAllText(CacheFile, File.ReadAllText(CacheFile).Split(',')[0]);
        await SaveAndCheckAsync(IdInContainerd);
        File.Delete(CacheFile);
        Directory.CreateDirectory(CacheFile);
        await SaveAndCheckAsync(IdInContainerd);

        Assert.Equal(3, Exports);
    }

    [Fact]
    public async Task A_user_without_the_right_to_files_gets_the_same_checksums()
    {
        _isRefusing = true;

        await SaveAndCheckAsync();

        Assert.Equal(1, Exports);
    }

    [Theory]
    [SlowTest]
    [InlineData("old/layer.tar")]
    [InlineData("blobs/sha256/SUM")]
    [InlineData("SUM.tar")]
    [InlineData("SUM/layer.tar")]
    public async Task A_layer_is_kept_only_if_the_cluster_lacks_it(string path)
    {
        path = path.Replace("SUM", _sums[1], StringComparison.Ordinal);
        using var first = await SaveAsync(id: null, "amd64", path);
        _inCluster.Add(_sums[1]);
        using var second = await SaveAsync(id: null, "amd64", path);

        Assert.Equal(_layer.Length, first.Parts[1].Content.Length);
        Assert.Equal(_sums, second.Parts.Select(part => part.Sum));
        Assert.EndsWith("try it again", Assert.Throws<UploadException>(() => second.Parts[1].Content).Message, StringComparison.Ordinal);
    }

    public void Dispose() => _docker.Dispose();

    Task IFilesApi.UploadAsync(string sum, Stream content, long length, CancellationToken cancel) => throw new NotSupportedException();

    Task<bool> IFilesApi.ReplicateAsync(string sum, CancellationToken cancel) =>
        _isRefusing ? throw new UploadException("this listener is read-only") : Task.FromResult(_inCluster.Contains(sum));

    private static string SumOf(byte[] content) => Convert.ToHexStringLower(SHA256.HashData(content));

    private async Task SaveAndCheckAsync(string? id = null, string architecture = "amd64")
    {
        using var saved = await SaveAsync(id, architecture, "layer");
        Assert.Equal(_sums, saved.Parts.Select(part => part.Sum));
        Assert.Equal("amd64", saved.Configuration.Architecture);
        Assert.Equal(["/my data"], saved.Configuration.Volumes);
    }

    /// <param name="id">Null for the checksum of the configuration, as in Docker's classic store and in Podman.</param>
    private async Task<SavedImage> SaveAsync(string? id, string architecture, string layerPath)
    {
        byte[] manifest = Encoding.UTF8.GetBytes($$"""[{ "Config": "config", "Layers": ["{{layerPath}}"] }]""");
        byte[] archive = Archives.PlainTar(
            Archives.FileOf(layerPath, _layer), Archives.FileOf("config", _config), Archives.FileOf("manifest.json", manifest));
        File.WriteAllBytes($"{_docker.Root}/image.tar", archive);
        _docker.Answer("save", "cat image.tar");
        _docker.Tag("web:latest", id ?? $"sha256:{_sums[0]}");
        _docker.Describe($"'RootFS': {{ 'Layers': ['sha256:{_sums[1]}'] }}, 'Config': {{ 'Volumes': {{ '/my data': {{}} }} }}", "amd64");

        var cancel = TestContext.Current.CancellationToken;
        var local = await LocalImage.FindAsync(SettingsOf("Image=localhost/web").Image!.Name, [_docker.Client], cancel);
        var context = Silent with { Environment = Silent.Environment.Add("HOME", _docker.Root) };
        return await local.SaveAsync(architecture, this, context, cancel);
    }
}
