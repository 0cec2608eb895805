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
    [InlineData("web.service.d/more.conf", "fleet has no drop-ins")]
    [InlineData("more/db.service", "no units in subdirectories")]
    [InlineData("db.pod", "does not read this type")]
    [InlineData("db.volume", "add --app NAME")]
    public async Task A_file_that_is_not_deployed_is_named(string path, string reason)
    {
        Write("web.service", Service);
        Write(path, Service);

        Assert.Equal("web.service", Assert.Single(await LoadAsync(_directory)).Name);

        _screen.Error.Says(reason);
    }

    [Fact]
    public async Task A_broken_link_that_is_no_unit_does_no_harm()
    {
        Write("web.service", Service);
        File.CreateSymbolicLink($"{_directory}/current", "gone");

        Assert.Single(await LoadAsync(_directory));
    }

    [Theory]
    [InlineData("empty", "has no unit files")]
    [InlineData("typo.service", "no such file")]
    [InlineData("broken", "failed getting Unit(db.service)")]
    public async Task A_missing_or_faulty_file_is_an_error(string path, string reason)
    {
        Write("empty/README", "nothing");
        Write("broken/web.service", Service);
        Write("broken/db.service", "[Service\n");

        (await Assert.ThrowsAsync<FleetApiException>(() => LoadAsync($"{_directory}/{path}"))).Message.Says(reason);
    }

    [Fact]
    public async Task A_socket_that_needs_a_template_on_its_host_gets_a_warning()
    {
        Write("echo.socket", "[Socket]\nListenStream=7\nAccept=yes\n");
        Write("echo@.service", Service);

        Assert.Single(DeployWarnings.Find(await LoadAsync(_directory), app: null, stored: [])).Says("fleet loads no templates");
    }

    [Fact]
    public void A_file_of_values_that_is_cut_off_inside_a_character_is_refused()
    {
        File.WriteAllBytes($"{_directory}/values", Encoding.Unicode.GetBytes("\uFEFFNAME=Ann")[..^1]);

        Assert.Throws<FleetApiException>(() => new Placeholders(null, [$"{_directory}/values"], [])).Message.Says("is not UTF-8");
    }

    [Fact]
    public async Task A_value_that_loses_a_character_is_named()
    {
        var cancel = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync($"{_directory}/values", "NAME=René\n", Encoding.Latin1, cancel);

        await new UnitLoader(_screen.Context.Error, new(null, [$"{_directory}/values"], [])).LoadAllAsync([], cancel);

        _screen.Error.Says("values:1: this line is not UTF-8");
    }

    [Theory]
    [InlineData("web.service", Service, false)]
    [InlineData("web.service", $"{Service}Restart=sometimes\n[X-Fleet]\nConflict=db.service\n", true)]
    [InlineData("web.service", $"{Service}[X-Fleet]\nPort=many\n", true)]
    [InlineData("web.timer", "[Timer]\nOnCalendar=daily\nAccuracySec=soon\n[X-Fleet]\nOnce=true\n", true)]
    public async Task An_invalid_line_stays_an_error_whatever_follows(string name, string text, bool hasErrors)
    {
        Write(name, text);
        Write("zoo.service", Service);
        var loader = new UnitLoader(_screen.Context.Error);

        await loader.LoadAllAsync([_directory], TestContext.Current.CancellationToken);

        Assert.Equal(hasErrors, loader.HasErrors);
    }

    [Fact]
    public async Task Only_a_value_that_no_file_uses_is_named()
    {
        Write("web.service", $"{Service}Nice=@USED@\n");
        var loader = new UnitLoader(_screen.Context.Error, new(null, [], ["USED=1", "TYPO=2"]));

        await loader.LoadAllAsync([_directory], TestContext.Current.CancellationToken);

        Assert.Equal("WARNING: --set TYPO has no effect, because no file has @TYPO@\n", _screen.Error);
    }

    private void Write(string name, string text)
    {
        string path = Path.Combine(_directory, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }

    private Task<List<LocalUnit>> LoadAsync(string path) =>
        new UnitLoader(_screen.Context.Error).LoadAllAsync([path], TestContext.Current.CancellationToken);
}
