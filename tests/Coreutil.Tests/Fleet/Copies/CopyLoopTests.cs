using System.Security.Cryptography;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Copies;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Fleet.Fetching;
using Coreutil.Tests.Fleet.Images;
using Coreutil.Tests.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Copies;

// docs/reference/copies.md.
public sealed class CopyLoopTests : IDisposable
{
    private static readonly string _container =
        $"[X-Fleet-Container]\nImage=images.invalid/web@{FakeEngine.Digest}\n[X-Fleet]\nImageLogin=key\n";

    private readonly SteppedTime _time = new();
    private readonly SketchedCluster _cluster = new();
    private readonly FakeKeys _keys;
    private readonly CopyingMember _first;
    private readonly CopyingMember _second;

    public CopyLoopTests()
    {
        _keys = new(_time);
        _first = new("m1", () => _second!, Read, _keys, _time);
        _second = new("m2", () => _first, Read, _keys, _time);
        _cluster.ChangeMachines("m1 m2", machine => machine with { IsMember = true });
        _first.Engine.Secret = "ci:password";
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private OriginCopy[] Copies => [.. Read().Copies.Values];

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
    }

    [Theory]
    [InlineData(null)]
    [InlineData("ci:password")]
    public async Task An_image_starts_on_another_machine_without_its_login_or_its_registry(string? secret)
    {
        var web = await RunImageAsync(layers: "\"a\", \"b\", \"link\"");
        await PassAsync(_first, _second);
        (_second.Engine.Secret, _second.Engine.Copies) = (secret, Copies);
        _second.Engine.Answer("pull", "fail manifest unknown");
        _second.Engine.Answer("load", $"tar -x; echo {web.Image!.OwnTag} loaded >>tags");

        await _second.Engine.Images.ProvideAsync(web, Cancel);

        string[] files = Copies.Single(copy => copy.Machine == "m2").Files;
        Assert.Equal(["lower", "upper", "lower"], files[1..].Select(sum => File.ReadAllText($"{_second.Engine.Root}/blobs/sha256/{sum}")));
        Assert.Contains(web.Image.OwnTag, File.ReadAllText($"{_second.Engine.Root}/manifest.json"), StringComparison.Ordinal);
        Assert.All(files, sum => Assert.True(_second.Has(sum)));
        Assert.Single(_first.Engine.CallsOf("pull"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_copy_of_another_image_or_processor_is_not_loaded(bool isOtherImage)
    {
        var web = await RunImageAsync();
        await PassAsync(_first);
        _second.Engine.Secret = "ci:password";
        _second.Engine.Copies = [isOtherImage ? Copies[0] with { Origin = "other" } : Copies[0] with { Architecture = "s390x" }];
        _second.Engine.Answer("pull", "fail manifest unknown");

        var failure = await Assert.ThrowsAsync<EngineException>(() => _second.Engine.Images.ProvideAsync(web, Cancel));

        Assert.Contains("manifest unknown", failure.Message, StringComparison.Ordinal);
        Assert.Empty(_second.Engine.CallsOf("load"));
    }

    [Fact]
    public async Task An_image_that_lacks_a_layer_is_no_copy()
    {
        await RunImageAsync(layers: "\"a\"");

        await PassAsync(_first);

        Assert.Equal("the engine has saved the image without all of its layers", Assert.Single(Copies).Failure);
    }

    [Fact]
    public async Task A_download_comes_from_the_copy_when_its_server_has_lost_it()
    {
        var item = await RunDownloadAsync("v1");
        await PassAsync(_first);
        _first.Bench.Answer("v1", [], client => FetchBench.SendAsync(client, "HTTP/1.1 404 Gone\r\n\r\n"));

        string directory = await _second.Bench.ProvideAsync(item);

        Assert.Equal("v1", File.ReadAllText($"{directory}/v1"));
        Assert.Equal(2, _first.Bench.Requests.Count);
    }

    [Fact]
    public async Task A_damaged_copy_is_not_used_and_is_replaced()
    {
        var item = await RunDownloadAsync("v1");
        await PassAsync(_first);
        File.WriteAllText(_first.Own.Store.PathOf(item.Sha256), "v2");
        _first.Bench.Answer("v1", [], client => FetchBench.SendAsync(client, "HTTP/1.1 404 Gone\r\n\r\n"));
        _time.Advance(OwnFiles.Hold);

        Assert.Contains("status 404", (await _second.Bench.FailAsync(item)).Message, StringComparison.Ordinal);
        await PassAsync(_first);

        Assert.Equal("v1", File.ReadAllText(_first.Own.Store.PathOf(item.Sha256)));
    }

    [Fact]
    public async Task Only_one_member_asks_the_origin_for_a_unit_on_a_worker_and_only_after_a_while()
    {
        var item = _first.Bench.Serve("v1", "v1");
        _cluster.Run("web", TextOf(item), on: "m3");
        await PassAsync(_first, _second);
        _time.Advance(CopyLoop.OriginPatience);
        await PassAsync(_second);
        Assert.Empty(_first.Bench.Requests);

        await PassAsync(_first, _second);

        Assert.Single(_first.Bench.Requests);
        Assert.Equal(["m1", "m2"], Copies.Where(copy => copy.Files is not []).Select(copy => copy.Machine));
    }

    [Fact]
    public async Task A_copy_waits_for_a_deployment_but_not_for_ever()
    {
        await RunDownloadAsync("v1");
        _cluster.AddDeployment(OperationPhase.Running);
        await PassAsync(_first);
        Assert.Empty(Copies);

        _time.Advance(CopyLoop.DeploymentPatience);
        await PassAsync(_first);

        Assert.NotEmpty(Assert.Single(Copies).Files);
    }

    [Fact]
    public async Task A_copy_stays_for_a_rollback_and_goes_with_its_unit_file()
    {
        var item = await RunDownloadAsync("v1");
        string hash = _cluster.Registry.Jobs["web.service"].Unit.Hash;
        await PassAsync(_first);
        _cluster.Run("web", "[Service]\nExecStart=/bin/true\n");
        await PassAsync(_first);
        _time.Advance(FileCare.Patience);
        _ = new FileCare(_first.Own, _keys, CopyingMember.Paths, _time, NullLogger.Instance).RunAsync(Cancel);
        await _time.UntilAwaitedAsync(FileCare.Patience);
        Assert.True(_first.Has(item.Sha256));

        _cluster.Registry = _cluster.Registry with { UnitFiles = _cluster.Registry.UnitFiles.Remove(hash) };
        await PassAsync(_first);
        await _time.PassAsync(FileCare.Patience);
        await _time.UntilAwaitedAsync(FileCare.Patience);

        Assert.Empty(Copies);
        Assert.False(_first.Has(item.Sha256));
    }

    [Theory]
    [InlineData("web", true)]
    [InlineData("other", false)]
    public async Task At_the_limit_only_the_copy_of_an_earlier_version_gives_way_to_a_copy(string unit, bool givesWay)
    {
        var old = await RunDownloadAsync("v1", bytes: 600);
        await PassAsync(_first);
        _time.Advance(OwnFiles.Hold);
        var item = await RunDownloadAsync("v2", bytes: 600, unit);

        await PassAsync(_first);

        Assert.Equal((!givesWay, givesWay), (_first.Has(old.Sha256), _first.Has(item.Sha256)));
        Assert.Equal(!givesWay, Copies.Any(copy => copy.Origin == old.Sha256));
        Assert.Equal(!givesWay, Copies.Any(copy => copy.Failure?.Contains("upload_limit", StringComparison.Ordinal) == true));
    }

    [Fact]
    public async Task A_copy_gives_way_to_an_upload_and_is_in_no_backup()
    {
        var item = await RunDownloadAsync("v1", bytes: 600);
        await PassAsync(_first);
        _time.Advance(TimeSpan.FromMinutes(1));
        await PassAsync(_first);
        Assert.Empty(FileUses.Of(Read()).Current);
        byte[] upload = new byte[600];

        await _first.Own.StoreAsync(Convert.ToHexStringLower(SHA256.HashData(upload)), new MemoryStream(upload), upload.Length, Cancel);
        await PassAsync(_first);

        Assert.False(_first.Has(item.Sha256));
        Assert.Empty(Assert.Single(Copies).Files);
    }

    [Fact]
    public async Task A_copy_leaves_a_part_of_the_disk_free_and_comes_when_there_is_room()
    {
        await RunDownloadAsync("v1");
        _first.Free = CopyingMember.DiskBytes / 100 * 15;
        await PassAsync(_first);
        Assert.Contains("is too full for a copy", Assert.Single(Copies).Failure, StringComparison.Ordinal);

        _first.Free += 2;
        await PassAsync(_first);

        Assert.NotEmpty(Assert.Single(Copies).Files);
    }

    [Fact]
    public async Task A_transfer_of_unknown_size_ends_when_the_disk_runs_short()
    {
        _cluster.Run("web", TextOf(_first.Bench.Answer("v1", [], FetchBench.UntilClosedAsync)), on: "m3");
        await PassAsync(_first);
        _time.Advance(CopyLoop.OriginPatience);

        var pass = PassAsync(_first);
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(1));
        _first.Free = DiskSpace.Reserve;
        _time.Advance(TimeSpan.FromSeconds(1));
        await pass.Soon();

        Assert.Contains("is too full for a copy", Assert.Single(Copies).Failure, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_a_unit_file_with_an_origin_lets_a_member_read_the_registry()
    {
        var read = new TaskCompletionSource();
        _keys.Read = key => read.TrySetResult();
        _ = _first.Loop.RunAsync(Cancel);

        _first.Loop.OnUnitFile(RegistryJson.WriteUnit(new("00", $"[X-Fleet]\nFetch=cluster:app sha256:{1:D64}\n")));
        Assert.Empty(_time.Awaited);
        _first.Loop.OnUnitFile(RegistryJson.WriteUnit(new("01", _container)));
        await _time.PassAsync(CopyLoop.FirstPause);

        await read.Task.Soon();
    }

    private static string TextOf(FetchItem item) => $"[X-Fleet]\nFetch={item.Url} sha256:{item.Sha256}\n";

    private RegistrySnapshot Read() => _cluster.Registry with { Copies = _keys.ReadRegistry(CopyingMember.Paths).Copies };

    private async Task PassAsync(params CopyingMember[] members)
    {
        foreach (var member in members)
        {
            await member.Loop.PassAsync(Read(), Cancel);
        }
    }

    private async Task<FetchItem> RunDownloadAsync(string version, int bytes = 2, string unit = "web")
    {
        var item = _first.Bench.Serve(version, version.PadRight(bytes));
        _cluster.Run(unit, TextOf(item));
        await _first.Bench.ProvideAsync(item);
        return item;
    }

    /// <param name="layers">Those that the saved image names. Its configuration has three.</param>
    private async Task<ApplicationSettings> RunImageAsync(string layers = "\"a\", \"b\", \"a\"")
    {
        string saved = Directory.CreateDirectory($"{_first.Engine.Root}/saved").FullName;
        File.WriteAllText($"{saved}/a", "lower");
        File.WriteAllText($"{saved}/b", "upper");
        File.CreateSymbolicLink($"{saved}/link", "a");
        string config = $$"""{ "architecture": "{{MachineEngine.Processor}}", "rootfs": { "diff_ids": [1, 2, 1] } }""";
        File.WriteAllText($"{saved}/config", config);
        File.WriteAllText($"{saved}/manifest.json", $$"""[{ "Config": "config", "Layers": [{{layers}}] }]""");
        _first.Engine.Answer("save", "tar -C saved -c .");
        var web = _cluster.Run("web", _container).Application;
        await _first.Engine.Images.ProvideAsync(web, Cancel);
        return web;
    }
}
