using System.CommandLine;
using Coreutil.Fleetctl;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/application-rules.md, "Names".
public sealed class AppOptionTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public AppOptionTests()
    {
        string folder = _fleet.Folder(
            ("web@", Text("web", "Instances=2\nSticky=false", "StateDirectory=@APP@-%i\n")),
            ("tick", Text("tick")),
            ("tick.timer", "[Timer]\nOnCalendar=2040-01-01\n"));
        _fleet.Type($"deploy --app shop {folder}");
        _fleet.Type($"deploy --app blog {folder}");
    }

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void Every_command_that_names_units_has_the_option()
    {
        var root = FleetctlApplet.CreateCommand(new(new Screen().Context));
        var commands = root.Subcommands.SelectMany(command => command.Subcommands.Prepend(command)).Where(NamesUnits).ToList();

        Assert.Contains(commands, command => command.Name == "scale");
        Assert.All(commands, command => Assert.True(command.Options.Any(option => option.Name == "--app"), command.Name));

        // A new kind of argument counts as a unit until it is listed here.
        static bool NamesUnits(Command command) => !command.Hidden && command.Arguments.Any(argument =>
            argument.Name is not ("MACHINE..." or "--all | MACHINE..." or "SOCKET" or "DIRECTORY" or "SECRET" or "NAME" or "NAME..."
                or "HOST" or "NAME [FILE] [NAME FILE]..." or "[USER@]HOST... [-- OPTION...]" or "[LOCAL-PORT]"));
    }

    [Theory]
    [SlowTest]
    [InlineData("stop --app shop web", "")]
    [InlineData("unload --app shop *", "")]
    [InlineData("stop --app shop shop-web@1.service", " shop-web@2=web")]
    [InlineData("scale --app shop web 1", " shop-web@1=web")]
    [InlineData("start --app shop web@7", " shop-web@1=web shop-web@2=web shop-web@7=web")]
    public void A_change_keeps_to_its_application(string line, string left)
    {
        _fleet.Type(line);
        _fleet.Pass(10);

        var services = _fleet.Programs().Split(' ').Where(program => program.EndsWith("=web", StringComparison.Ordinal));
        Assert.Equal($"blog-web@1=web blog-web@2=web{left}", string.Join(' ', services));
    }

    [Theory]
    [InlineData("cat --app shop web", "/bin/web")]
    [InlineData("cat --app shop tick", "/bin/tick")]
    [InlineData("why --app shop web@2", "shop-web@2.service")]
    [InlineData("list-timers --app shop", "shop-tick.timer")]
    [InlineData("list-unit-files --app shop", "shop-web@.service")]
    public void A_report_keeps_to_its_application(string line, string shown)
    {
        string text = _fleet.Type(line);

        text.Says(shown);
        Assert.DoesNotContain("blog", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("stop --app shop web blog-web@1", "the application shop has no unit 'blog-web@1'")]
    [InlineData("scale --app shop blog-web 0", "the application shop has no unit")]
    [InlineData("stop --app shop", "name units of shop")]
    [InlineData("stop --app shpo web", "there is no application 'shpo'")]
    [InlineData("start --app shop --replace web", "use 'fleetctl deploy --app shop'")]
    [InlineData("journal --app shop web", "'web' means 2 units of shop")]
    public void A_word_that_does_not_fit_changes_nothing(string line, string reason)
    {
        _fleet.Expect(1, line).Says(reason);
        _fleet.Pass(10);

        Assert.Empty(_fleet.Stops);
    }

    [Fact]
    public void A_run_fills_and_renames_a_file_like_a_deployment()
    {
        string text = Text("@APP@-@DAY@", "MachineOf=web@1.service", "Type=oneshot\nStateDirectory=@APP@-1\n");
        string path = _fleet.Write("dump.service", text);

        _ = _fleet.Begin($"run --app shop --set DAY=7 {path}", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.Registry.Jobs.Keys.Any(IsRun));

        var job = _fleet.Registry.Jobs.Values.Single(job => IsRun(job.Name));
        job.Unit.Text.Says("/bin/shop-7");
        Assert.Equal("shop-web@1.service", Assert.Single(job.Requirements.Peers));

        static bool IsRun(string name) => name.StartsWith("shop-dump-run-", StringComparison.Ordinal);
    }
}
