using Coreutil.Fleet.Overview;
using Coreutil.Tests.Applets.Fleetctl;

namespace Coreutil.Tests.Fleet.Alerts;

// fleetctl alerts, docs/reference/alerts.md.
public sealed class AlertsCommandTests
{
    private static readonly ClusterOverview _overview = new([], [], []);
    private readonly Screen _screen = new();

    [Fact]
    public async Task Fleet_1_0_does_not_pass_for_one_without_alerts()
    {
        Assert.Equal(1, await TypeAsync("alerts", _overview));
        Assert.Matches("needs coreutil's fleetd", _screen.Error);
    }

    [Theory]
    [InlineData(null, "No messages are sent")]
    [InlineData("pager", "in the secret pager")]
    public async Task The_list_says_whether_anybody_gets_messages(string? secret, string expected)
    {
        Assert.Equal(0, await TypeAsync("alerts", _overview with { Alerts = [], AlertSecret = secret }));
        Assert.Matches(expected, _screen.Output);
    }

    [Theory]
    [InlineData("alerts")]
    [InlineData("alerts -o json")]
    public async Task An_alert_fails_the_command_and_controls_no_terminal(string line)
    {
        Assert.Equal(1, await TypeAsync(line, _overview with { Alerts = [new("RouteIsDown", "", "\e[2J", "\e[2J")] }));
        Assert.Matches(@"^[^\e]*RouteIsDown[^\e]*$", _screen.Output);
    }

    private Task<int> TypeAsync(string line, ClusterOverview overview) =>
        new FakeFleetApi { Overview = overview }.TypeAsync(line, _screen.Context, TestContext.Current.CancellationToken);
}
