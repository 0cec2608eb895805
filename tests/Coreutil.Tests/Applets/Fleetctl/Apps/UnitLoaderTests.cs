using System.Text;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Loading;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/application-rules.md: no file of a directory is left out in silence.
public sealed class UnitLoaderTests : IDisposable
{
    private const string Service = "[Service]\nExecStart=/bin/true\n";

    private readonly string _directory = Directory.CreateTempSubdirectory("units").FullName;
    private readonly Screen _screen = new();

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("web.service.d/more.conf", "fleet has no drop-ins", true)]
    [InlineData("db.pod", "does not read this type", true)]
    [InlineData("db.container", "add --app NAME", true)]
    [InlineData("db.servcie", "does not end with a unit type", true)]
    [InlineData("more/db.service", "no units in subdirectories", false)]
    [InlineData("db.volume", "add --app NAME", false)]
    [InlineData("web.container", "add --app NAME", false)]
    [InlineData("web.service~", "does not end with a unit type", false)]
    [InlineData("web.service.orig", "does not end with a unit type", false)]
    [InlineData(".db.pod", "begins with a dot", false)]
    public void A_file_that_is_not_deployed_is_a_harm_or_a_note(string path, string reason, bool isHarm)
    {
        Write("web.service", Service);
        Write(path, Service);

        var unit = Assert.Single(Load(_directory));

        Assert.Equal(("web.service", isHarm ? 1 : 0), (unit.Name, unit.Harms.Length));
        (isHarm ? unit.Harms[0].Text : _screen.Error).Says(reason);
    }

    [Fact]
    public void A_broken_link_that_is_no_unit_does_no_harm()
    {
        Write("web.service", Service);
        File.CreateSymbolicLink($"{_directory}/current", "gone");

        Assert.Single(Load(_directory));
    }

    [Theory]
    [InlineData("empty", "has no unit files")]
    [InlineData("typo.service", "no such file")]
    [InlineData("broken", "failed getting Unit(db.service)")]
    public void A_missing_or_faulty_file_is_an_error(string path, string reason)
    {
        Write("empty/README", "nothing");
        Write("broken/web.service", Service);
        Write("broken/db.service", "[Service\n");

        Assert.Throws<FleetApiException>(() => Load($"{_directory}/{path}")).Message.Says(reason);
    }

    [Fact]
    public void A_file_of_values_that_is_cut_off_inside_a_character_is_refused()
    {
        File.WriteAllBytes($"{_directory}/values", Encoding.Unicode.GetBytes("\uFEFFNAME=Ann")[..^1]);

        Assert.Throws<FleetApiException>(() => new Placeholders(null, [$"{_directory}/values"], [])).Message.Says("is not UTF-8");
    }

    [Theory]
    [InlineData("NAME=René", "values:1: this line is not UTF-8", true)]
    [InlineData("# René\nNAME=a", "values:1: this line is not UTF-8", false)]
    [InlineData("A=a\nNAME=www.${A}", "values:2: the value names another variable", true)]
    [InlineData("NAME=a\nNAME=b", "values:2: NAME is set again", false)]
    public void Only_a_value_that_is_misread_is_a_harm(string text, string remark, bool isHarm)
    {
        File.WriteAllText($"{_directory}/values", $"{text}\n", Encoding.Latin1);

        var values = new Placeholders(null, [$"{_directory}/values"], []);

        Assert.Equal(isHarm ? (1, 0) : (0, 1), (values.Harms.Count(), values.Notes.Count()));
        (isHarm ? values.Harms.First().Text : values.Notes.First()).Says(remark);
    }

    [Theory]
    [InlineData("web.service", Service, false)]
    [InlineData("web.service", $"{Service}Restart=sometimes\n[X-Fleet]\nConflict=db.service\n", true)]
    [InlineData("web.service", $"{Service}[X-Fleet]\nPort=many\n", true)]
    [InlineData("web.timer", "[Timer]\nOnCalendar=daily\nAccuracySec=soon\n[X-Fleet]\nOnce=true\n", true)]
    public void An_invalid_line_is_a_harm_of_only_its_own_file(string name, string text, bool isHarm)
    {
        Write(name, text);
        Write("zoo.service", Service);

        Assert.Equal([isHarm, false], Load(_directory).Select(unit => unit.Harms.Length > 0));
    }

    [Fact]
    public void Only_a_value_that_no_file_uses_is_named()
    {
        Write("web.service", $"{Service}Nice=@USED@\n");
        var loader = new UnitLoader(_screen.Context.Error, new(null, [], ["USED=1", "TYPO=2"]));

        var harm = Assert.Single(Assert.Single(loader.LoadAll([_directory])).Harms);

        Assert.Equal("--set TYPO has no effect, because no file has @TYPO@", harm.Text);
    }

    private void Write(string name, string text)
    {
        string path = Path.Combine(_directory, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }

    private List<LocalUnit> Load(string path) => new UnitLoader(_screen.Context.Error).LoadAll([path]);
}
