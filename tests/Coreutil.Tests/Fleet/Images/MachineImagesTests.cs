using System.Formats.Tar;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Tests.Fleet.Fetching;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/container-files.md, "Images".
public sealed class MachineImagesTests : IDisposable
{
    private const string WithLogin = "[X-Fleet]\nImageLogin=key";

    private static readonly PinnedImage _uploaded = new(ImageName.Parse("web")!) { Uploads = [new('c', 64), new('1', 64)] };
    private readonly FakeEngine _engine = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => _engine.Dispose();

    [Fact]
    public async Task A_machine_pulls_the_stored_digest_and_not_the_tag()
    {
        await ProvideAsync($"Image=example.com/web:1\n[{PinnedImage.Section}]\nDigest={FakeEngine.Digest}");

        Assert.Equal([$"pull example.com/web@{FakeEngine.Digest}"], _engine.CallsOf("pull"));
    }

    [Fact]
    public async Task Instances_that_start_together_share_one_pull()
    {
        await Task.WhenAll(ProvideAsync(""), ProvideAsync(""));

        Assert.Single(_engine.CallsOf("pull"));
        Assert.Contains($"{SettingsOf("").Image!.OwnTag} {FakeEngine.Pulled}", _engine.Tags);
    }

    [Fact]
    public async Task An_image_that_has_lost_a_file_is_pulled_again()
    {
        await ProvideAsync("");
        _engine.Describe(architecture: "");
        _engine.Answer("pull", "fail asked again");

        var failure = await Assert.ThrowsAsync<EngineException>(() => ProvideAsync(""));

        Assert.Matches("asked again.*whether it needs ImageLogin=", failure.Message);
    }

    [Fact]
    public async Task An_image_for_another_processor_is_refused_for_good()
    {
        _engine.Describe(architecture: "s390x");

        var failure = await Assert.ThrowsAsync<FetchException>(() => ProvideAsync(""));

        Assert.Contains("is for s390x", failure.Message, StringComparison.Ordinal);
        Assert.True(failure.IsFinal);
    }

    [Theory]
    [InlineData("[]")]
    [InlineData("<html>")]
    public async Task An_odd_description_is_a_failure_of_the_engine(string description)
    {
        _engine.Answer("image inspect", $"echo '{description}'");

        var failure = await Assert.ThrowsAsync<EngineException>(() => ProvideAsync(""));

        Assert.Contains("in an unknown form", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_a_missing_named_network_is_created()
    {
        _engine.Answer("network ls", "echo present");

        await ProvideAsync("Network=present\nNetwork=missing\nNetwork=bridge\nNetwork=pasta");

        Assert.Equal([$"network create --label={MachineImages.OwnLabel} missing"], _engine.CallsOf("network create"));
    }

    [Theory]
    [InlineData("example.com:5000/web", "ann:pw\r\n", "\"example.com:5000\": { \"auth\": \"YW5uOnB3\" }")]
    [InlineData("web", "ann:pw", $"\"https://index.{ImageName.DefaultRegistry}/v1/\"")]
    [InlineData("web", " { \"credsStore\": \"own\" }", "\"credsStore\"")]
    public async Task A_login_is_for_the_registry_of_the_image_and_lasts_for_one_pull(string image, string secret, string expected)
    {
        _engine.Secret = secret;

        await ProvideAsync($"Image={image}\n{WithLogin}");

        Assert.Contains(expected, _engine.Login, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries($"{_engine.Root}/logins"));
    }

    [Fact]
    public void No_other_user_can_reach_a_login()
    {
        using var login = new RegistryLogin(_engine.Root);

        var client = login.GiveTo(_engine.Client, "example.com", "ann:pw"u8.ToArray());

        Assert.Equal(Disk.Private, File.GetUnixFileMode(client.Environment["DOCKER_CONFIG"]));
    }

    [Theory]
    [InlineData("hunter2", "neither USER:PASSWORD")]
    [InlineData(":hunter2", "neither USER:PASSWORD")]
    [InlineData("ann:hunter2", "denied.*the secret of ImageLogin=")]
    public async Task A_wrong_login_is_neither_shown_nor_left_behind(string secret, string cause)
    {
        _engine.Secret = secret;
        _engine.Answer("pull", "fail denied");

        var failure = await Assert.ThrowsAsync<EngineException>(() => ProvideAsync(WithLogin));

        Assert.Matches(cause, failure.Message);
        Assert.DoesNotContain("hunter2", failure.ToString(), StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries($"{_engine.Root}/logins"));
    }

    [Fact]
    public async Task A_pull_waits_for_its_missing_login()
    {
        var failure = await Assert.ThrowsAsync<FetchException>(() => ProvideAsync(WithLogin));

        Assert.False(failure.IsFinal);
        Assert.Empty(_engine.CallsOf("pull"));
    }

    [Theory]
    [InlineData(ContainerEngine.Docker, true)]
    [InlineData(ContainerEngine.Podman, false)]
    public async Task An_uploaded_image_needs_no_registry_and_has_an_index_only_for_Docker(ContainerEngine kind, bool hasIndex)
    {
        using var engine = new FakeEngine(kind);
        engine.Answer("load", $"tar -t >loaded; echo {_uploaded.OwnTag} loaded >>tags");

        await engine.Images.ProvideAsync(SettingsOf(_uploaded.AddTo(Stored(""))), Cancel);

        Assert.Equal([$"{_uploaded.OwnTag} loaded"], engine.Tags);
        Assert.Equal(hasIndex, File.ReadLines($"{engine.Root}/loaded").Contains("index.json"));
    }

    [Fact]
    public async Task A_load_that_leaves_no_image_has_failed()
    {
        _engine.Answer("load", "cat >/dev/null");
        var unit = SettingsOf(_uploaded.AddTo(Stored("")));

        var failure = await Assert.ThrowsAsync<EngineException>(() => _engine.Images.ProvideAsync(unit, Cancel));

        Assert.Contains("has not kept", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_layer_that_cannot_be_written_is_tried_again()
    {
        _engine.Answer("load", "cat >/dev/null; fail unexpected EOF");
        File.WriteAllText($"{_engine.Root}/layers", "in the way");
        var unit = SettingsOf(_uploaded.AddTo(Stored("")));

        var failure = await Assert.ThrowsAsync<FetchException>(() => _engine.Images.ProvideAsync(unit, Cancel));

        Assert.Contains($"cannot write to {_engine.Root}/layers", failure.Message, StringComparison.Ordinal);
        Assert.False(failure.IsFinal);
    }

    [Theory]
    [InlineData("Exec=other", 1)]
    [InlineData("Image=web:2", 2)]
    [InlineData("HealthCmd=[\"/check\", \"now\"]", 2)]
    [InlineData("ReadOnly=true", 2)]
    public async Task A_trial_is_repeated_only_for_another_image_or_question(string lines, int trials)
    {
        _engine.Tag(SettingsOf(lines).Image!.OwnTag, "present");
        _engine.Answer("cp", "fail no $2");
        await ProvideAsync("");

        await ProvideAsync(lines);

        Assert.Equal(trials, _engine.CallsOf("create").Length);
    }

    [Fact]
    public async Task An_image_that_was_fetched_again_must_pass_a_new_trial()
    {
        await ProvideAsync("");
        _engine.Prune();
        _engine.Answer("create", "fail no space left");

        await Assert.ThrowsAsync<EngineException>(() => ProvideAsync(""));
    }

    [Theory]
    [InlineData("json-file ", true)]
    [InlineData("json-file <no value>", true)]
    [InlineData("json-file 5m", false)]
    [InlineData("journald <no value>", false)]
    public async Task Only_a_file_without_a_size_is_an_endless_log(string log, bool isEndless)
    {
        _engine.Answer("container inspect", $"echo '{log}'");

        Assert.Equal(isEndless, (await ProvideAsync("")).HasEndlessLog);
    }

    [Theory]
    [InlineData("tar -c facts", false)]
    [InlineData("fail Could not find the file /bin/sh", true)]
    public async Task A_trial_finds_out_whether_a_check_has_a_shell(string copy, bool lacksShell)
    {
        _engine.Answer("cp", copy);

        Assert.Equal(lacksShell, (await ProvideAsync("HealthCmd=[\"CMD\", \"/check\"]")).LacksShell);
    }

    [Fact]
    public async Task A_failure_of_the_engine_is_no_missing_path()
    {
        _engine.Answer("cp", "fail the daemon has ended");

        await Assert.ThrowsAsync<EngineException>(() => ProvideAsync("ReadOnly=true"));
    }

    [Fact]
    public async Task A_read_only_container_keeps_the_temporary_directories_of_its_image_with_their_owners()
    {
        byte[] archive = Archives.PlainTar(
            new PaxTarEntry(TarEntryType.Directory, "tmp/"),
            new PaxTarEntry(TarEntryType.Directory, "tmp/db/") { Uid = 70, Gid = 71, Mode = Disk.Private },
            new PaxTarEntry(TarEntryType.Directory, "tmp/a:b/"),
            Archives.FileOf("tmp/file", []));
        File.WriteAllBytes($"{_engine.Root}/tmp.tar", archive);
        _engine.Answer("cp", "[ ${2#*:} = /var/tmp ] || fail no $2; cat tmp.tar");

        var image = await ProvideAsync("ReadOnly=true");

        Assert.Equal(["/var/tmp/db:exec,uid=70,gid=71,mode=700"], image.HiddenDirectories);
    }

    [Fact]
    public async Task The_volumes_of_an_image_are_reported_and_not_filled_by_its_trial()
    {
        _engine.Describe("'Config': { 'Volumes': { '/data': {}, 'odd': {}, '/a:b': {} } }");

        var image = await ProvideAsync("");

        Assert.Equal(["/data", "odd", "/a:b"], image.Volumes);
        Assert.Matches("fleet-machine=m1 .*=none --tmpfs=/data localhost/", Assert.Single(_engine.CallsOf("create")));
    }

    [Fact]
    public async Task A_present_image_needs_neither_the_registry_nor_its_login()
    {
        _engine.Tag(SettingsOf("").Image!.OwnTag, "present");

        await ProvideAsync(WithLogin);

        Assert.Empty(_engine.CallsOf("pull"));
    }

    [Fact]
    public async Task A_second_instance_learns_what_the_trial_of_the_first_has_found()
    {
        _engine.Describe("'Config': { 'Volumes': { '/data': {} } }");
        _engine.Answer("container inspect", "echo json-file");
        await ProvideAsync("");

        Assert.True(await ProvideAsync("") is { HasEndlessLog: true, Volumes: ["/data"] });
    }

    [Fact]
    public async Task Podman_tells_the_volumes_without_a_trial()
    {
        using var podman = new FakeEngine(ContainerEngine.Podman);
        podman.Describe("'Config': { 'Volumes': { '/data': {} } }");

        var image = await podman.Images.ProvideAsync(SettingsOf(""), Cancel);

        Assert.Equal(["/data"], image.Volumes);
        Assert.Empty(podman.CallsOf("create"));
    }

    [Fact]
    public async Task What_a_unit_has_just_found_is_no_longer_old()
    {
        var present = EngineContent.Of([SettingsOf("Network=back")]);
        _engine.Images.Uses.FindSurplus(present);
        _engine.Time.Advance(TimeSpan.FromDays(7));

        await ProvideAsync("Network=back");

        Assert.Empty(_engine.Images.Uses.FindSurplus(present).All);
    }

    [Fact]
    public async Task An_image_that_was_only_looked_up_gets_cleaned_too()
    {
        _engine.Images.Uses.Keep([]);
        _engine.Images.Uses.FindSurplus(new([], [], []));

        await _engine.Images.ResolveAsync(_uploaded.Name, login: null, Cancel);

        Assert.True(_engine.Images.Uses.NeedsCare);
        Assert.True(_engine.Images.Engine.WasUsed);
    }

    [Fact]
    public async Task A_load_that_the_engine_refuses_is_tried_again()
    {
        _engine.Answer("load", "cat >/dev/null; echo loading >&2; fail no space left");
        var unit = SettingsOf(_uploaded.AddTo(Stored("")));

        var failure = await Assert.ThrowsAsync<FetchException>(() => _engine.Images.ProvideAsync(unit, Cancel));

        Assert.Matches("says \"no space left\"", failure.Message);
        Assert.False(failure.IsFinal);
    }

    [Fact]
    public async Task The_archive_for_the_engine_names_the_tag_and_each_layer_in_its_order()
    {
        var image = _uploaded with { Uploads = [.. "c212".Select(digit => new string(digit, 64))] };
        _engine.Answer("load", $"tar -x; cat blobs/sha256/* >contents; echo {image.OwnTag} loaded >>tags");

        await _engine.Images.ProvideAsync(SettingsOf(image.AddTo(Stored(""))), Cancel);

        Assert.Matches($@"Config"": \S+/c+"".*""{image.OwnTag}"".*\[\S+/2+"", \S+/1+"", \S+/2+""\]", Read("manifest.json"));
        Assert.Matches(@"""config"": {[^}]*:c+"", ""size"": 2 }.*\[{[^}]*:2+"".*:1+"".*:2+""", Read("contents"));
        Assert.Contains($"\"{image.OwnTag}\"", Read("index.json"), StringComparison.Ordinal);
        Assert.NotEmpty(Read("oci-layout"));
        Assert.Equal("{}", Read($"blobs/sha256/{image.Uploads[1]}"));

        string Read(string name) => File.ReadAllText($"{_engine.Root}/{name}");
    }

    private Task<ProvidedImage> ProvideAsync(string lines) => _engine.Images.ProvideAsync(SettingsOf(lines), Cancel);
}
