using System.Formats.Tar;
using System.Text;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl.Shipping;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Quadlets;

public sealed class ImagesTests
{
    private static readonly PinnedImage _uploaded = new(ImageName.Parse("web")!) { Uploads = [new('c', 64), new('1', 64), new('1', 64)] };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("web", $"{ImageName.DefaultRegistry}/library/web:latest", false)]
    [InlineData("team/web:1.2", $"{ImageName.DefaultRegistry}/team/web:1.2", false)]
    [InlineData("localhost/a/b", "localhost/a/b:latest", true)]
    [InlineData("localhost:5000/web:1", "localhost:5000/web:1", false)]
    public void A_name_means_the_same_on_both_engines(string typed, string full, bool isLocal) =>
        Assert.Equal((full, isLocal), ($"{ImageName.Parse(typed)}", ImageName.Parse(typed)!.IsLocal));

    [Fact]
    public void The_members_keep_the_layers_of_a_stored_unit_and_fleet_1_0_does_not_get_it()
    {
        string stored = RegistryJson.WriteUnit(new("", _uploaded.AddTo(Stored("")).Serialise()));

        Assert.Equal(_uploaded.Uploads.Distinct(), FileUses.SumsIn(stored));
        Assert.Contains("fleetd=newer", stored, StringComparison.Ordinal);
        Assert.True(PinnedImage.IsIn(_uploaded.AddTo(Stored(""))));
        Assert.False(PinnedImage.IsIn(_uploaded.AddTo(Stored("Image=web:2"))));
    }

    [Fact]
    public void The_last_two_unused_versions_stay_for_a_week()
    {
        var time = new SteppedTime();
        var uses = new EngineUses(time);
        Assert.False(uses.NeedsCare);
        ApplicationSettings[] versions =
            [.. "1234".Select(number => ApplicationSettings.Read(Unit, Stored($"Image=web:{number}\nNetwork=n{number}")).Settings)];
        string[] tags = [.. versions.Select(version => version.Image!.OwnTag)];
        foreach (int next in (int[])[1, 0, 2, 3])
        {
            uses.Keep([versions[next]]);
            time.Advance(TimeSpan.FromSeconds(1));
        }

        var present = new EngineContent(["systemd-web_1", "orphan"], tags, ["n1", "n4"]);
        Assert.Equal([tags[1]], uses.FindSurplus(present).All);
        time.Advance(TimeSpan.FromDays(7));
        Assert.Equal(["orphan", tags[2], tags[0], tags[1], "n1"], uses.FindSurplus(present).All);
    }

    [Theory]
    [InlineData("\"a/layer\", \"b/layer\"", null)]
    [InlineData("\"a/layer\", \"c/layer\"", "without c/layer")]
    [InlineData("\"a/layer\"", "without all layers")]
    public async Task A_saved_image_must_be_complete(string layers, string? refusal)
    {
        using var archive = new MemoryStream();
        using (var tar = new TarWriter(archive, leaveOpen: true))
        {
            tar.WriteEntry(new PaxTarEntry(TarEntryType.SymbolicLink, "b/layer") { LinkName = "../a/layer" });
            tar.WriteEntry(Entry("./a/layer", "content"));
            tar.WriteEntry(Entry("config", """{ "rootfs": { "diff_ids": ["1", "1"] } }"""));
            tar.WriteEntry(Entry("manifest.json", $$"""[{ "Config": "config", "Layers": [{{layers}}] }]"""));
        }

        archive.Position = 0;
        using var saved = new SavedImage("web", "amd64", cluster: null, Silent);
        var failure = await Record.ExceptionAsync(() => saved.ReadAsync(archive, Cancel));
        Assert.Contains(refusal ?? "3 parts", failure?.Message ?? $"{saved.Parts.Length} parts", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("amd64", "amd64")]
    [InlineData("amd64 arm64", "arm64")]
    [InlineData("", "arm64")]
    [InlineData("s390x", "arm64")]
    public async Task An_arm64_laptop_saves_the_platform_of_the_machines_if_the_image_has_it(string machines, string expected)
    {
        const string Docker26 = """
            [ $# = 1 ] || exit 125
            work=$(mktemp -d); cd "$work"; mkdir -p blobs/sha256
            for one in arm64 amd64; do echo '{ "architecture": "'$one'", "rootfs": { "diff_ids": [] } }' >blobs/sha256/$one; done
            echo '{ "config": { "digest": "sha256:amd64" }, "layers": [] }' >blobs/sha256/pulled
            echo '{ "manifests": [{ "digest": "sha256:absent" }, { "digest": "sha256:pulled" }] }' >index.json
            echo '[{ "Config": "blobs/sha256/arm64", "Layers": [] }]' >manifest.json
            tar -c *; rm -r "$work"
            """;
        var local = OnArm64(Docker26);

        string chosen = local.ChooseArchitecture(machines.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        using var saved = await local.SaveAsync(chosen, cluster: null, Silent, Cancel);
        Assert.Equal(expected, saved.Configuration.Architecture);
    }

    [Fact]
    public async Task A_platform_that_Docker_cannot_save_is_refused_with_the_next_step()
    {
        var local = OnArm64("echo content digest sha256:1: not found >&2; exit 1");

        var failure = await Assert.ThrowsAsync<IOException>(() => local.SaveAsync("amd64", cluster: null, Silent, Cancel));
        Assert.Contains("Pull it with --platform linux/amd64", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Each_content_of_one_name_has_a_tag_of_its_own()
    {
        PinnedImage[] versions =
        [
            new(_uploaded.Name),
            new(_uploaded.Name with { Registry = "example.com" }),
            new(_uploaded.Name with { Digest = $"sha256:{new string('a', 64)}" }),
            new(_uploaded.Name with { Digest = $"sha256:{new string('b', 64)}" }),
            _uploaded,
            _uploaded with { Uploads = _uploaded.Uploads.SetItem(0, new('d', 64)) },
        ];

        Assert.Distinct(versions.Select(version => version.OwnTag));
    }

    [Fact]
    public void A_file_that_is_pinned_again_has_only_the_new_layers() =>
        Assert.Equal<string>(_uploaded.Uploads, PinnedImage.Read(_uploaded.AddTo(_uploaded.AddTo(Stored(""))))!.Uploads);

    private static LocalImage OnArm64(string engine) =>
        new(_uploaded.Name, new(ContainerEngine.Docker, ["sh", "-ec", engine]), new("id", "arm64", default, [], []));

    private static PaxTarEntry Entry(string name, string text) =>
        new(TarEntryType.RegularFile, name) { DataStream = new MemoryStream(Encoding.UTF8.GetBytes(text)) };
}
