using System.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Tests.Applets.Fleetctl;

public sealed class UnitPatternsTests
{
    private readonly FakeFleetApi _api = new();

    public UnitPatternsTests()
    {
        foreach (string name in (string[])["web@.service", "web@1.service", "web@2.service", "web@2.timer", "db.service", @"a\x2db.mount"])
        {
            _api.Add(name, "inactive", "[Unit]\nDescription=x\n");
        }
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("web*", "web@1.service web@2.service web@2.timer")]
    [InlineData("web@*.service", "web@1.service web@2.service")]
    [InlineData("web@[!2]", "web@1.service")]
    [InlineData("*@.service", "web@.service")]
    [InlineData("web@?.service web@1 w*.service", "web@2.service web@1")]
    [InlineData(@"a\x2d*", @"a\x2db.mount")]
    [InlineData("[old]/new new", "[old]/new new")]
    public async Task A_pattern_gives_each_unit_once_and_templates_only_on_request(string arguments, string names) =>
        Assert.Equal(names, string.Join(' ', await UnitPatterns.ExpandAsync(_api, arguments.Split(' '), Cancel)));

    [Theory]
    [InlineData("x*")]
    [InlineData("*serv*")]
    [InlineData("units/*")]
    [InlineData("./*.service")]
    [InlineData("*/")]
    [InlineData("web@[")]
    public async Task A_pattern_without_a_match_is_an_error(string pattern) => Assert.Equal(
        $"no unit matches '{pattern}'", (await Assert.ThrowsAsync<FleetApiException>(() => UnitPatterns.ExpandAsync(_api, ["d*", pattern], Cancel))).Message);

    [Fact]
    public async Task A_command_for_one_unit_refuses_several_matches()
    {
        Assert.Equal("db.service", await UnitPatterns.ExpandOneAsync(_api, "d*", Cancel));
        await Assert.ThrowsAsync<FleetApiException>(() => UnitPatterns.ExpandOneAsync(_api, "w*", Cancel));
    }

    [Fact]
    public async Task A_change_by_a_leading_wildcard_needs_force()
    {
        var units = new Argument<string[]>("UNIT");
        var command = new Command("destroy") { units };
        var force = new ForceOption(command);

        await Assert.ThrowsAsync<FleetApiException>(() => force.ExpandAsync(_api, command.Parse("db *.timer"), units, Cancel));
        Assert.Equal("web@2.timer", Assert.Single(await force.ExpandAsync(_api, command.Parse("--force *.timer"), units, Cancel)));
    }
}
