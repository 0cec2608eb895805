using System.Text;
using System.Text.Json.Nodes;
using Coreutil.Core.Secrets;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Supplies;

namespace Coreutil.Tests.Fleet.Supplies;

// docs/reference/security.md, "Secrets in journals".
public sealed class JournalMasksTests : ISecretSource, IDisposable
{
    private static readonly TimeSpan _life = TimeSpan.FromDays(1);

    private readonly string _directory = Directory.CreateTempSubdirectory("masks").FullName;
    private readonly Dictionary<string, ApplicationSettings> _loaded = [];
    private readonly Dictionary<string, string> _values = new() { ["k-1"] = "first value\n", ["k-2"] = "second value" };
    private readonly SteppedTime _time = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private CredentialFiles Credentials => new(_directory, this);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    Task<byte[]> ISecretSource.ReadAsync(SecretVersion version, CancellationToken cancel) =>
        Task.FromResult(Encoding.UTF8.GetBytes(_values.GetValueOrDefault(version.Id) ?? throw new InvalidDataException("removed")));

    [Fact]
    public async Task A_followed_journal_hides_the_old_and_the_new_value_and_other_units_hide_neither()
    {
        var masks = NewMasks();
        masks.Remember("web.service", await ProvideAsync("k-1"));
        var followed = await masks.FindAsync("web.service", RegistrySnapshot.Empty, Cancel);

        masks.Remember("web.service", await ProvideAsync("k-2"));

        Assert.Equal("*** and ***", followed.Hide("first value and second value"));
        Assert.True((await masks.FindAsync("other.service", RegistrySnapshot.Empty, Cancel)).IsEmpty);
    }

    [Fact]
    public async Task The_password_of_a_URL_is_hidden_by_itself_too()
    {
        _values["k-1"] = "postgres://shop:p%40ssword@db/shop";
        var masks = NewMasks();
        masks.Remember("web.service", await ProvideAsync("k-1"));

        var mask = await masks.FindAsync("web.service", RegistrySnapshot.Empty, Cancel);

        Assert.Equal("shop: *** or ***", mask.Hide("shop: p%40ssword or p@ssword"));
    }

    [Theory]
    [InlineData(23, false, "***")]
    [InlineData(25, true, "***")]
    [InlineData(25, false, "first value")]
    public async Task A_value_is_kept_while_its_unit_is_loaded_and_while_its_journal_is_served(int hours, bool isLoaded, string shown)
    {
        var masks = NewMasks();
        masks.Remember("web.service", await ProvideAsync("k-1"));
        Credentials.Keep([]);
        if (isLoaded)
        {
            _loaded["web.service"] = ApplicationSettings.None;
        }

        await masks.FindAsync("a.service", RegistrySnapshot.Empty, Cancel);
        _time.Advance(TimeSpan.FromHours(hours));
        await masks.FindAsync("b.service", RegistrySnapshot.Empty, Cancel);

        Assert.Equal(shown, (await masks.FindAsync("web.service", RegistrySnapshot.Empty, Cancel)).Hide("first value"));
    }

    [Theory]
    [InlineData(true, "*** and ***")]
    [InlineData(false, "first value and ***")]
    public async Task A_new_fleetd_finds_the_present_value_and_on_a_member_the_earlier_ones(bool isMember, string shown)
    {
        var cluster = new SketchedCluster();
        cluster.SetSecret("pw", "k-2", "k-1", "k-0");
        cluster.Run("web", TextOf("Credential=pw", "k-2"));
        _loaded["web.service"] = await ProvideAsync("k-2");

        var mask = await NewMasks(isMember ? this : null).FindAsync("web.service", cluster.Registry, Cancel);

        Assert.Equal(shown, mask.Hide("first value and second value"));
    }

    [Fact]
    public async Task Each_value_in_a_file_of_variables_is_hidden_but_the_name_of_a_user()
    {
        _values["k-1"] = "DB_USER=postgres\nUSERNAME=keeper\nUSER_KEY=123456\nPASSWORD='open sesame'\n";
        _loaded["web.service"] = await ProvideAsync("k-1", "CredentialEnvironmentFile=pw");

        var mask = await NewMasks().FindAsync("web.service", RegistrySnapshot.Empty, Cancel);

        Assert.Equal("postgres://keeper:***@db?***", mask.Hide("postgres://keeper:open sesame@db?123456"));
    }

    [Theory]
    [InlineData("""{"MESSAGE":"is a\u003cb\"cdef."}""", "is ***.", "1")]
    [InlineData("""{"MESSAGE":[27,97,60,98,34,99,100,101,102]}""", "\e***", "1")]
    [InlineData("""{"MESSAGE":["x","a<b\"cdef"]}""", "x\n***", "1")]
    [InlineData("""{"MESSAGE":"plain"}""", "plain", null)]
    public void An_entry_in_JSON_is_masked_however_it_spells_the_secret(string line, string message, string? mark)
    {
        var mask = new SecretMask();
        mask.Set("pw", "a<b\"cdef");

        var entry = JsonNode.Parse(MaskedEntry.Of(line, mask))!;

        Assert.Equal((message, mark), ((string?)entry["MESSAGE"], (string?)entry[MaskedEntry.Mark]));
    }

    private static string TextOf(string line, string id) => $"[Service]\nExecStart=/a\n[X-Fleet]\n{line}\nCredentialVersion=pw:{id}\n";

    private JournalMasks NewMasks(ISecretSource? stored = null) =>
        new(Credentials, _loaded.GetValueOrDefault, _life, _time) { Stored = stored };

    private async Task<ApplicationSettings> ProvideAsync(string id, string line = "Credential=pw")
    {
        var needs = SketchedCluster.Unit("web", TextOf(line, id)).Application;
        await Credentials.ProvideAsync(needs, Cancel);
        return needs;
    }
}
