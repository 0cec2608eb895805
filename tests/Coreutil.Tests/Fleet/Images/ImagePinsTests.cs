using System.Text;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Fleet.Fetching;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/container-files.md, "Images".
public sealed class ImagePinsTests : IAsyncLifetime
{
    private const string Local = "Image=localhost/web\nTmpfs=/data";

    private readonly ImageFleetd _fleetd = new("m1");
    private readonly FakeEngine _docker = new();
    private readonly FakeEngine _podman = new(ContainerEngine.Podman);
    private readonly StringWriter _warnings = new();
    private ImagePins _pins = null!;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _fleetd.StartAsync();
        _pins = new(_fleetd.Api, Silent with { Error = _warnings }, pushesAll: false) { Engines = [_docker.Client, _podman.Client] };
    }

    public async ValueTask DisposeAsync()
    {
        _pins.Dispose();
        _warnings.Dispose();
        _docker.Dispose();
        _podman.Dispose();
        await _fleetd.DisposeAsync();
    }

    [Fact]
    public async Task All_units_of_a_command_get_the_same_digest_from_one_pull()
    {
        await PinAsync("Pull=missing");

        var second = await PinAsync("", "worker.service");

        Assert.Equal(FakeEngine.Digest, second.Name.Digest);
        Assert.Single(_fleetd.Engine.CallsOf("pull"));
    }

    [Theory]
    [InlineData(null, 'a')]
    [InlineData('a', 'a')]
    [InlineData('b', 'b')]
    public async Task A_copy_of_a_stored_file_keeps_its_image_unless_another_digest_is_typed(char? typed, char expected)
    {
        string image = typed is { } digit ? $"example.com/web@{FakeEngine.DigestOf(digit)}" : "example.com/web";
        string pin = $"[{PinnedImage.Section}]\nImage=example.com/web:latest\nDigest={FakeEngine.DigestOf('a')}";

        Assert.Equal(FakeEngine.DigestOf(expected), (await PinAsync($"Image={image}\n{pin}")).Name.Digest);
    }

    [Fact]
    public async Task Without_an_engine_in_the_cluster_a_tag_stays_open_with_a_warning()
    {
        _fleetd.Cluster = [];

        var file = await _pins.PinAsync(Unit, Stored(""), Cancel);

        Assert.False(file.HasSection(PinnedImage.Section));
        Assert.Matches("^Note: .* is not pinned", _warnings.ToString());
    }

    [Fact]
    public async Task Without_a_fleetd_a_tag_is_refused()
    {
        using var pins = new ImagePins(new FakeFleetApi(), Silent, pushesAll: false) { Engines = [] };

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => pins.PinAsync(Unit, Stored(""), Cancel));

        Assert.StartsWith("only fleetd can look up", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "^the image of web@.service .* /data, which a new image or machine finds empty.*$")]
    [InlineData("[X-Fleet]\nOnce=true", "^the image .* each run leaves a new volume.*$")]
    [InlineData("[X-Fleet]\nImageVolumes=same-image", "^$")]
    [InlineData("[X-Fleet]\nSticky=false", "add ImageVolumes=same-image or discard")]
    [InlineData("Volume=own:/data", "^$")]
    [InlineData("Volume=own:/data/db:z", "outside Volume=own:/data/db:z: write Volume=own:/data:z, .*ImageVolumes=keep")]
    [InlineData("Volume=own:/data/db\n[X-Fleet]\nBackup=vault", "write Volume=own:/data, which moves its files there$")]
    [InlineData("Volume=/etc/db:/data/db:ro", "which a new image or machine finds empty")]
    [InlineData("Volume=own:/database", "which a new image or machine finds empty")]
    [InlineData("[X-Fleet]\nBackup=vault", "which its backups leave out: add Volume=NAME:/data")]
    public async Task Data_that_the_file_does_not_keep_is_refused(string lines, string expected)
    {
        _fleetd.Engine.Describe("'Config': { 'Volumes': { '/data': {} } }");

        var refusal = await Record.ExceptionAsync(() => PinAsync(lines));

        Assert.Matches(expected, refusal?.Message ?? "");
    }

    [Fact]
    public async Task The_corrected_line_has_the_nearest_volume_under_the_name_that_the_user_wrote()
    {
        _fleetd.Engine.Describe("'Config': { 'Volumes': { '/var/lib/db/data': {} } }");
        var prefixed = Stored("Volume=shop-all:/var\nVolume=shop-own:/var/lib/db");

        var refusal = await Assert.ThrowsAsync<FleetApiException>(
            () => _pins.PinAsync(Unit, prefixed, Cancel, written: Stored("Volume=all:/var\nVolume=own:/var/lib/db")));

        Assert.Contains("write Volume=own:/var/lib/db/data,", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_later_unit_with_the_same_image_is_refused_for_its_data_too()
    {
        _fleetd.Engine.Describe("'Config': { 'Volumes': { '/data': {} } }");
        await PinAsync("Volume=own:/data");

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => PinAsync("", "worker.service"));

        Assert.Contains("worker.service keeps data in /data", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_local_image_is_saved_once_and_pinned_by_the_parts_to_upload()
    {
        Build(_docker, "web:latest");
        await PinAsync(Local);

        var image = await PinAsync(Local, "worker.service");

        Assert.Equal(2, image.Uploads.Length);
        Assert.Equal(_pins.Parcels.Select(parcel => parcel.Sum), image.Uploads);
        Assert.Equal(["save --platform=linux/amd64 built"], _docker.CallsOf("save"));
        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => PinAsync("Image=localhost/web"));
        Assert.Contains("keeps data in /data", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("2020-01-01", "2026-01-01", true)]
    [InlineData("2020-01-01", "2024-01-01", false)]
    [InlineData("2026-01-01", "0001-01-01", true)]
    public async Task Of_two_engines_the_one_with_the_later_tag_gives_the_image(string created, string tagged, bool isOfDocker)
    {
        Build(_docker, "localhost/web:latest");
        Build(_podman, "localhost/web:latest");
        _docker.Describe($"'Created': '{created}T00:00:00Z', 'Metadata': {{ 'LastTagTime': '{tagged}T00:00:00Z' }}");
        _podman.Describe("'Created': '2025-01-01T00:00:00Z'");

        await PinAsync(Local);

        Assert.Single((isOfDocker ? _docker : _podman).CallsOf("save"));
    }

    [Fact]
    public async Task A_missing_image_is_refused_until_an_engine_that_works_has_it()
    {
        _docker.Answer("image", "fail the daemon is stopped");
        _podman.Answer("image", "fail image not known");
        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => PinAsync(Local));
        _podman.ForgetAnswers();
        Build(_podman, "localhost/web:latest");

        await PinAsync(Local);

        Assert.Matches("^cannot ship .*the daemon is stopped.*Podman .* build it first", refusal.Message);
        Assert.Equal(["save built"], _podman.CallsOf("save"));
    }

    [Fact]
    public async Task A_local_image_of_the_same_short_name_is_not_that_of_a_registry()
    {
        Build(_docker, "web:latest");

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => PinAsync("Image=example.com/web\nPull=never"));

        Assert.Contains("build or pull it first", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("arm64", "is for arm64, and the machines have amd64")]
    [InlineData("\"", "saved it in an unknown form")]
    public async Task A_local_image_that_no_machine_can_run_is_refused(string architecture, string cause)
    {
        Build(_docker, "web:latest", architecture);

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => PinAsync(Local));

        Assert.Contains(cause, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Two_tags_of_one_image_are_each_looked_up()
    {
        await PinAsync("Image=web:1");
        await PinAsync("Image=web:2", "worker.service");

        Assert.Equal(2, _fleetd.Engine.CallsOf("pull").Length);
    }

    [Fact]
    public async Task A_copy_of_a_stored_file_loses_its_image_with_another_tag()
    {
        string old = FakeEngine.DigestOf('a');

        var image = await PinAsync($"Image=a.test/web:2\n[{PinnedImage.Section}]\nImage=a.test/web:1\nDigest={old}\nConfig={old}");

        Assert.Equal(FakeEngine.Digest, image.Name.Digest);
        Assert.Empty(image.Uploads);
    }

    [Fact]
    public async Task A_local_image_does_not_stand_for_that_of_the_registry_in_the_next_unit()
    {
        Build(_docker, "example.com/web:latest");
        await PinAsync("Image=example.com/web\nPull=never\nTmpfs=/data");

        Assert.Empty((await PinAsync("Image=example.com/web", "worker.service")).Uploads);
    }

    [Fact]
    public async Task A_local_image_is_saved_for_the_processor_of_each_unit()
    {
        Build(_docker, "web:latest");
        await PinAsync(Local);
        Build(_docker, "web:latest", "arm64");
        _fleetd.Cluster = [_fleetd.Machine with { Architecture = "arm64" }];

        var image = await PinAsync(Local, "worker.service");

        Assert.Equal("arm64", image.Architecture);
        Assert.Equal(4, _pins.Parcels.Count());
    }

    [Fact]
    public async Task Each_path_that_the_file_does_not_keep_is_named()
    {
        _fleetd.Engine.Describe("'Config': { 'Volumes': { '/a': {}, '/b': {}, '/c': {} } }");

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => PinAsync("Volume=own:/a\nTmpfs=/tmp\n[X-Fleet]\nImageVolumes="));

        Assert.Matches("^.* in /b,.*\n.* in /c,.*$", refusal.Message);
    }

    [Fact]
    public async Task A_stored_file_with_data_that_it_does_not_keep_gets_one_note_until_its_image_changes()
    {
        _fleetd.Engine.Describe("'Config': { 'Volumes': { '/data': {} } }");
        var pinned = await _pins.PinAsync(Unit, Stored("Tmpfs=/data"), Cancel);
        _fleetd.Stored = new([.. pinned.Options.Where(option => option.Name != "Tmpfs")]);

        await PinAsync("");
        await PinAsync("");

        Assert.Matches("^Note: .* keeps data in /data, .*$", _warnings.ToString());
        var earlier = PinnedImage.Read(pinned)!.Name with { Digest = $"sha256:{new string('e', 64)}" };
        _fleetd.Stored = new PinnedImage(earlier).AddTo(Stored(""));
        await Assert.ThrowsAsync<FleetApiException>(() => PinAsync(""));
    }

    [Fact]
    public async Task A_shipment_uploads_the_image_of_its_unit()
    {
        Build(_docker, "web:latest");
        File.WriteAllText($"{_docker.Root}/web.container", "");
        using var shipment = new Shipment(_fleetd.Api, Silent) { Pins = _pins };
        var file = await shipment.PrepareAsync(new(Unit, $"{_docker.Root}/web.container", Stored(Local)), Cancel);

        // This fleetd takes no files.
        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => shipment.UploadAsync(file, Cancel));

        Assert.StartsWith("cannot ship localhost/web:latest", refusal.Message, StringComparison.Ordinal);
        Assert.True(shipment.HasParcels);
    }

    [Fact]
    public async Task A_local_image_is_pinned_before_the_cluster_has_an_engine()
    {
        Build(_docker, "web:latest");
        _fleetd.Cluster = [];

        Assert.NotEmpty((await PinAsync(Local)).Uploads);
    }

    [Fact]
    public async Task A_stored_unit_with_an_open_tag_has_no_image_to_keep()
    {
        var api = new FakeFleetApi();
        api.Add(Unit, "inactive", Stored("Pull=missing").Serialise());
        using var pins = new ImagePins(api, Silent, pushesAll: false) { Engines = [] };

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => pins.PinAsync(Unit, Stored("Pull=missing"), Cancel));

        Assert.StartsWith("only fleetd can look up", refusal.Message, StringComparison.Ordinal);
    }

    private static void Build(FakeEngine engine, string tag, string architecture = "amd64")
    {
        string config = $$"""
            { "architecture": "{{architecture}}", "rootfs": { "diff_ids": ["1"] }, "config": { "Volumes": { "/data": {} } } }
            """;
        byte[] archive = Archives.PlainTar(
            Archives.FileOf("layer", [1]),
            Archives.FileOf("config", Encoding.UTF8.GetBytes(config)),
            Archives.FileOf("manifest.json", """[{ "Config": "config", "Layers": ["layer"] }]"""u8.ToArray()));
        File.WriteAllBytes($"{engine.Root}/image.tar", archive);
        engine.Tag(tag, "built");
        engine.Answer("save", "cat image.tar");
    }

    private async Task<PinnedImage> PinAsync(string lines, string unit = Unit) =>
        PinnedImage.Read(await _pins.PinAsync(unit, Stored(lines), Cancel))!;
}
