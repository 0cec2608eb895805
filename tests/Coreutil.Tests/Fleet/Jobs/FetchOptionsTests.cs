using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Fleets;

namespace Coreutil.Tests.Fleet.Jobs;

// docs/reference/fetch.md, and docs/reference/compatibility.md.
public sealed class FetchOptionsTests
{
    private static readonly string _sum = $"sha256:{new string('a', 64)}";
    private static readonly string _line = $"Fetch=http://files.test/app {_sum}";

    [Fact]
    public void Options_take_specifiers_and_a_login_is_no_credential_of_the_unit()
    {
        var settings = Demands("web@1.service", $"{_line}\\\nlogin=%p  dir=\"lib/%i/\"\tformat=tar.xz").Application;

        var item = Assert.Single(settings.Fetches);
        Assert.Equal(("web", "lib/1", "tar.xz"), (item.Login, item.Subdirectory, item.Format));
        Assert.Empty(settings.Credentials);
    }

    [Theory]
    [InlineData("format=rar", "none of tar, tar.gz")]
    [InlineData("dir=a/../..", "not a relative path")]
    [InlineData("dir=/etc", "not a relative path")]
    [InlineData("dir=", "not a relative path")]
    [InlineData("dir=a dir=b", "dir= more than once")]
    [InlineData("login=me:hunter2", "not the name of a secret")]
    [InlineData("password=hunter2", "login=SECRET")]
    public void A_wrong_option_is_refused_without_its_value(string options, string error)
    {
        string? refusal = Demands("a.service", $"{_line} {options}").FindContradiction();

        Assert.Contains(error, refusal, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", refusal, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a-%i.tar.xz", "tar.xz")]
    [InlineData("a.TBZ2?v=1", "tar.bz2")]
    [InlineData("tarball/v1", "tar.gz")]
    [InlineData("get?file=a.tgz", "tar.gz")]
    [InlineData("tool.gz", "gz")]
    [InlineData("a.7z", "file")]
    public void A_download_that_would_stay_packed_gets_a_warning_with_its_format(string path, string format)
    {
        string text = $"[X-Fleet]\nFetch=http://files.test/{path} {_sum}";

        Assert.Contains($"add format={format}", Assert.Single(XFleetWarnings.Find("a@.service", text)).What, StringComparison.Ordinal);
        Assert.Empty(XFleetWarnings.Find("a@.service", $"{text} format={format}"));
    }

    [Theory]
    [InlineData("dir=a", null)]
    [InlineData("login=key", "its secret_key_file cannot open the secret key")]
    public void A_unit_needs_a_machine_that_can_follow_its_options(string options, string? reason)
    {
        var job = Job("a.service", demands: [$"{_line} {options}"]);

        Assert.Equal(reason, Placement.FindMismatch(job, Machine("m") with { IsNative = true }, []));
    }

    [Theory]
    [InlineData("a%2F..%2Fb")]
    [InlineData("a%0Ab")]
    [InlineData("")]
    public void A_path_that_is_no_name_of_a_file_is_saved_under_a_plain_one(string path) =>
        Assert.Equal("download", new FetchItem(new($"http://files.invalid/{path}"), "").FileName);

    [Fact]
    public void A_directory_without_a_usable_name_is_still_uploaded_as_an_archive()
    {
        string[] paths = [".", "../", $"./{new string('a', 250)}"];

        Assert.All(paths, path => Assert.Equal("files.tar.gz", new LocalFetch(path, "").ArchiveName));
    }
}
