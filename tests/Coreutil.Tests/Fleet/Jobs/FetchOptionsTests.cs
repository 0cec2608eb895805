using System.Text.Json.Nodes;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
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
        Assert.Equal(("web", "lib/1", "tar.xz", 5), (item.Login, item.Subdirectory, item.Format, settings.NeededRevision));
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
    [InlineData("", 4, null)]
    [InlineData("dir=a", 4, "its fleetd is too old for Fetch= as this unit has it")]
    [InlineData("dir=a", 5, null)]
    [InlineData("login=key", 5, "its secret_key_file cannot open the secret key")]
    public void A_unit_needs_a_machine_that_can_follow_its_options(string options, int revision, string? reason)
    {
        var job = Job("a.service", demands: [$"{_line} {options}"]);

        Assert.Equal(reason, Placement.FindMismatch(job, Machine("m") with { Revision = revision }, []));
    }

    [Fact]
    public void A_fleetd_of_revision_4_reads_a_requirement_that_does_no_harm_if_it_stores_it_again()
    {
        var unit = UnitText.FromOptions("a@.service", UnitText.Read($"[X-Fleet]\nOnce=true\n{_line} dir=%i\n")).Unit!;

        string value = RegistryJson.WriteUnit(unit);

        string older = JsonNode.Parse(value)!["x-text"]!.GetValue<string>();
        Assert.Equal(($"{unit.Text}MachineMetadata=fleetd=revision-5\n", unit.Text), (older, RegistryJson.ReadUnit(value)));
        var copy = UnitText.ReadRequirements("a@1.service", UnitText.Read(older));
        Assert.Equal((0, unit.Hash), (copy.Metadata.Count, copy.Application.OnceHash));
    }

    [Fact]
    public void A_unit_of_a_later_revision_fits_no_machine()
    {
        const int Later = MachineState.CurrentRevision + 1;
        const string Source = "[X-Fleet]\nOnce=true\nUnknown=1\n";
        string marked = $"{Source}MachineMetadata=fleetd=revision-{Later}\n";
        var value = new JsonObject { ["x-text"] = marked, ["x-revision"] = Later, ["x-source"] = Source };

        var unit = UnitText.ReadRequirements("a.service", UnitText.Read(RegistryJson.ReadUnit(value.ToJsonString())!));

        Assert.Equal($"fleetd=revision-{Later}", unit.FirstUnmetMetadata(Machine("m").Metadata));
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
