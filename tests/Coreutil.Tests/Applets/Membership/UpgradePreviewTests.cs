using Coreutil.Applets.Setup.Migrations;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Releases;
using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Fleet;
using Coreutil.Tests.Fleet.Firewall;

namespace Coreutil.Tests.Applets.Membership;

// docs/guides/upgrade.md.
public sealed class UpgradePreviewTests
{
    private readonly SketchedCluster _cluster = new() { Registry = OpenChoicesTests.ClusterAt("203.0.113.1 203.0.113.2") };
    private readonly List<string> _lines = [];

    [Theory]
    [InlineData(PreviousRelease.Version, true)]
    [InlineData("0.8.0", false)]
    public async Task The_units_that_the_defaults_concern_are_listed_before_the_upgrade(string running, bool isListed)
    {
        _cluster.ChangeMachines("m0 m1", machine => machine with { CoreutilVersion = running });
        _cluster.Run("worker", "[Service]\nExecStart=/a\n", on: "m0", app: "shop");
        _cluster.Run("db", SketchedCluster.Container("PublishPort=5432:5432", "Port=5432"), on: "m0");

        await RunAsync(new Screen().Context, default);

        Assert.Equal(isListed, _lines.Exists(line => line.EndsWith("lets it run on: worker.service", StringComparison.Ordinal)));
        Assert.Equal(isListed, _lines.Exists(line => line.EndsWith("PublishPort=: db.service", StringComparison.Ordinal)));
        Assert.Contains(_lines, line => line.EndsWith("nobody has chosen that: db.service", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("y\ny\n", true, "203.0.113.0/30")]
    [InlineData("n\nn\n", false, null)]
    [InlineData("\n\n", null, null)]
    [InlineData("", null, null)]
    public async Task Only_an_answer_is_a_choice(string typed, bool? closes, string? network) =>
        Assert.Equal(new(closes, Allowed: null) { Networks = network }, await RunAsync(TerminalWith(typed), default));

    [Fact]
    public async Task A_script_is_told_the_options_and_keeps_its_input()
    {
        var context = TerminalWith("y\ny\n") with { IsInputTerminal = false };

        Assert.Equal(default, await RunAsync(context, default));

        Assert.Matches("--private-ports=false.*--network 203.0.113.0/30", string.Concat(_lines));
        Assert.Equal("y\ny\n", await context.In.ReadToEndAsync(TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task An_option_answers_its_question()
    {
        var given = new PortChoices(IsOn: false, Allowed: null) { Networks = "203.0.113.0/24" };

        Assert.Equal(given, await RunAsync(TerminalWith("y\ny\n"), given));
    }

    private static AppletContext TerminalWith(string typed) =>
        new Screen().Context with { In = new StringReader(typed), IsInputTerminal = true, ErrorTerminal = new(80, HasColour: false) };

    private Task<PortChoices> RunAsync(AppletContext context, PortChoices given) =>
        UpgradePreview.RunAsync(context, _cluster.Registry, "m0", given, _lines.Add, TestContext.Current.CancellationToken);
}
