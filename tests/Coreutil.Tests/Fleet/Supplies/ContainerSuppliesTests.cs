using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Supplies;
using Coreutil.Tests.Fleet.Images;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Supplies;

// docs/reference/container-files.md, "Secrets": what a machine provides before it loads a container.
public sealed class ContainerSuppliesTests : ISecretSource, IDisposable
{
    private const string Pins = "\n[X-Fleet]\nCredentialVersion=a:1\nCredentialVersion=b:1";
    private const string Variables = "Secret=a,type=env,target=A\nSecret=b,type=env,target=B";

    private readonly FakeEngine _engine = new();
    private readonly Dictionary<string, string> _secrets = new() { ["a"] = "first", ["b"] = "second" };
    private readonly CredentialFiles _files;
    private readonly UnitSupplies _supplies;

    public ContainerSuppliesTests()
    {
        _files = new(SecretsDirectory, this);
        var cache = new FetchCache($"{_engine.Root}/cache", 1 << 20, _engine.Time);
        _supplies = new(_files, cache, registry: null!, "m1", _engine.Time, NullLogger.Instance) { Images = _engine.Images };
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string SecretsDirectory => $"{_engine.Root}/secrets";

    [Fact]
    public async Task Each_mount_has_its_own_value_and_mode_in_a_private_directory()
    {
        var unit = await ProvideAsync("Secret=a\nSecret=a,target=/etc/a,mode=0400\nSecret=b");

        var mounts = _files.MountsOf(unit).ToDictionary(mount => mount.Target, mount => mount.Source);

        Assert.Equal(("first", Disk.Readable), Read(mounts["/run/secrets/a"]));
        Assert.Equal(("first", UnixFileMode.UserRead), Read(mounts["/etc/a"]));
        Assert.Equal(("second", Disk.Readable), Read(mounts["/run/secrets/b"]));
        Assert.Equal(Disk.Private, File.GetUnixFileMode(SecretsDirectory));

        static (string, UnixFileMode) Read(string path) => (File.ReadAllText(path), File.GetUnixFileMode(path));
    }

    [Fact]
    public async Task A_mount_belongs_to_the_user_and_the_group_that_it_names()
    {
        // Only root can give a file away.
        var (user, group) = Environment.IsPrivilegedProcess ? (70u, 71u) : (LibC.GetUser(), LibC.GetGroup());

        var unit = await ProvideAsync($"Secret=a,uid={user},gid={group}");

        var status = FileStatus.Of(_files.MountsOf(unit).Single().Source)!.Value;
        Assert.Equal((user, group), (status.User, status.Group));
    }

    [Theory]
    [InlineData("10.0.0.1", "10.0.0.1")]
    [InlineData("[fd00::1]", "fd00::1")]
    [InlineData(null, null)]
    public void The_loaded_file_tells_the_address_of_its_own_port(string? address, string? found)
    {
        var stored = Stored("PublishPort=127.0.0.1:9000:9000\n[X-Fleet]\nPort=80");

        string loaded = Load(stored, ContainerEngine.Docker, port: 20001, address: address);

        Assert.Equal(found, LoadedText.PublishedAddressOf(loaded)?.ToString());
    }

    [Fact]
    public void Mounts_for_different_owners_share_no_file()
    {
        var unit = SettingsOf($"Secret=a a,target=user,uid=70 a,target=group,gid=70{Pins}");

        Assert.Equal(3, _files.MountsOf(unit).DistinctBy(mount => mount.Source).Count());
    }

    [Theory]
    [InlineData("line\n", 2)]
    [InlineData("x", 70_000)]
    public async Task Only_a_value_that_the_file_of_the_engine_cannot_hold_passes_through_its_client(string part, int count)
    {
        _secrets["b"] = string.Concat(Enumerable.Repeat(part, count));

        var unit = await ProvideAsync(Variables);

        var variables = _files.VariablesOf(unit);
        Assert.Equal(["A"], variables.InFile);
        Assert.Equal(["B"], variables.OfClient);
        Assert.Equal("A=first\n", File.ReadAllText(variables.File!));
        Assert.Equal($"B=\"{_secrets["b"]}\"\n", File.ReadAllText(_files.EnvironmentOf(unit)!));
    }

    [Fact]
    public async Task The_files_stay_exactly_as_long_as_their_unit()
    {
        var unit = await ProvideAsync($"Secret=a\n{Variables}");
        string[] provided = Directory.GetFiles(SecretsDirectory);

        await _supplies.CleanAsync([unit]);
        Assert.All(provided, path => Assert.True(File.Exists(path), path));

        await _supplies.CleanAsync([]);
        Assert.Empty(Directory.GetFiles(SecretsDirectory));
    }

    [Fact]
    public async Task A_secret_that_cannot_be_written_names_the_setting()
    {
        File.WriteAllText(SecretsDirectory, "in the way");

        var failure = await Assert.ThrowsAsync<IOException>(() => ProvideAsync("Secret=a"));

        Assert.EndsWith("check credentials_dir", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_command_has_the_secrets_and_all_that_the_machine_has_learnt_of_the_image()
    {
        _engine.Describe("'Config': { 'Volumes': { '/data': {} } }");
        _engine.Answer("container inspect", "echo json-file");
        var file = Stored($"Secret=a\nSecret=b,type=env{Pins}");
        var unit = SettingsOf(file);
        await RequestAsync(unit);

        string[] words = ArgumentsOf(LoadedText.Of(file.Serialise(), unit, _supplies.PathsOf(Unit, unit, "/permit")));

        Assert.Contains($"{_files.MountsOf(unit).Single().Source}:/run/secrets/a:ro,z", words);
        Assert.Contains("CREDENTIALS_DIRECTORY=/run/secrets", words);
        Assert.Contains(_files.VariablesOf(unit).File!, words);
        Assert.Contains("max-size=10m", words);
        Assert.Matches(@"--volume fleet-volume_web-1-data_\S+:/data ", string.Join(' ', words));
    }

    [Fact]
    public async Task A_job_that_was_loaded_without_its_image_gets_it_for_the_next_run()
    {
        var job = SettingsOf("[X-Fleet]\nOnce=true");
        await RequestAsync(job with { Image = null });

        await RequestAsync(job);

        Assert.Single(_engine.CallsOf("pull"));
    }

    [Fact]
    public async Task The_image_of_a_unit_that_is_only_prepared_is_in_use()
    {
        var unit = SettingsOf("");
        await RequestAsync(unit);

        await _supplies.CleanAsync(loaded: []);

        Assert.Same(unit, Assert.Single(_engine.Images.Uses.Provided));
    }

    public void Dispose() => _engine.Dispose();

    Task<byte[]> ISecretSource.ReadAsync(SecretVersion version, CancellationToken cancel) =>
        Task.FromResult(Encoding.UTF8.GetBytes(_secrets[version.Name]));

    private async Task<ApplicationSettings> ProvideAsync(string lines)
    {
        var unit = SettingsOf(lines + Pins);
        await _files.ProvideAsync(unit, Cancel);
        return unit;
    }

    private Task RequestAsync(ApplicationSettings unit) =>
        Eventually.IsTrueAsync(() => _supplies.Request(Unit, "00", unit, () => { }, Cancel), "the unit lacks its supplies");
}
