using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Loading;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/application-rules.md, "Values"
public sealed class DefaultValuesTests : IDisposable
{
    private const string OptionalSecret = "[X-Fleet]\nCredentialEnvironmentFile=@A@\nOnce=true\n";
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void A_default_fills_only_the_names_that_the_command_leaves_out() =>
        Assert.Equal("[Service]\nUser=one-typed\n", Fill("A=zero\r\nA=one\r\nB=two\r\n", "[Service]\nUser=@A@-@B@\n", "B=typed"));

    [Theory]
    [InlineData("A=1", "@B@", "@B@ is not set")]
    [InlineData("APP=other", "@APP@", "add --app NAME")]
    [InlineData("A=1\nexport B=2", "@B@", "default.values:2")]
    public void A_name_without_a_usable_default_is_refused(string defaults, string value, string reason)
    {
        var refusal = Assert.Throws<FleetApiException>(() => Fill(defaults, $"[Service]\nUser={value}\n"));

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Another_file_of_that_name_does_no_harm_while_all_names_are_set() =>
        Assert.Equal("[Service]\nUser=ann\n", Fill("<values/>", "[Service]\nUser=@A@\n", "A=ann"));

    [Theory]
    [InlineData("A=none")]
    [InlineData("A=vault", "A=none")]
    public void None_leaves_out_a_secret_whose_name_has_a_default(string defaults, params string[] typed) =>
        Assert.Equal("[X-Fleet]\nOnce=true\n", Fill(defaults, OptionalSecret, typed));

    [Theory]
    [InlineData("A=none", "vault")]
    [InlineData("B=none", "none")]
    public void Any_other_secret_stays(string defaults, string secret) =>
        Assert.Contains($"File={secret}\n", Fill(defaults, OptionalSecret, $"A={secret}"), StringComparison.Ordinal);

    private string Fill(string defaults, string unit, params string[] typed)
    {
        File.WriteAllText(Path.Combine(_directory.FullName, "default.values"), defaults);
        var (file, text) = new Placeholders(null, [], typed).Fill(Path.Combine(_directory.FullName, "web.service"), unit);
        Assert.Equal(unit.Count('\n'), text.Count('\n'));
        Assert.DoesNotContain("@", text, StringComparison.Ordinal);
        return file.Serialise();
    }
}
