using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Apps;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/application-rules.md
public sealed class AppNamesTests
{
    [Theory]
    [InlineData("Unit", "After", "docker.service \\\n db.service", "docker.service \\\n shop-db.service")]
    [InlineData("Unit", "Requires", "cache.service old.service data.mount", "shop-cache.service old.service data.mount")]
    [InlineData("Unit", "OnFailure", "web@%n.service", "shop-web@%n.service")]
    [InlineData("Unit", "Description", "db.service", "db.service")]
    [InlineData("X-Fleet", "Connect", "db:2000 web:2001 old:2002 other:2003", "shop-db:2000 shop-web:2001 old:2002 other:2003")]
    [InlineData("Timer", "Unit", "db.service", "shop-db.service")]
    [InlineData("X-Fleet", "MachineOf", "\"web@%i.service\" \"shop-db.service\"", "\"shop-web@%i.service\" \"shop-db.service\"")]
    [InlineData("X-Fleet", "Conflicts", "web@*.service web@* d*", "shop-web@*.service shop-web@* shop-d*")]
    [InlineData("X-Fleet", "Conflicts", "*web@* %p@* other* old*", "*web@* %p@* other* old*")]
    public void References_among_the_units_follow_their_names(string section, string name, string value, string expected)
    {
        var names = new AppNames("shop", ["web@.service", "db.service", "data.mount"], owned: ["shop-cache.service", "old.service"]);

        Assert.Equal(expected, names.Follow(new([new(section, name, value)])).Options[0].Value);
    }

    [Theory]
    [InlineData("Unit", "Before Requisite Wants BindsTo BindTo PartOf Upholds Conflicts OnSuccess JoinsNamespaceOf")]
    [InlineData("Unit", "PropagatesReloadTo ReloadPropagatedFrom PropagatesStopTo StopPropagatedFrom")]
    [InlineData("Service", "Sockets")]
    [InlineData("Socket", "Service")]
    [InlineData("Path", "Unit")]
    [InlineData("Install", "Also WantedBy RequiredBy UpheldBy")]
    [InlineData("X-Fleet", "X-ConditionMachineOf X-Conflicts Replaces")]
    public void Each_setting_that_names_a_unit_follows(string section, string settings) =>
        Assert.All(settings.Split(' '), setting => Assert.Equal("shop-db.service", Follow(section, setting, "db.service")));

    [Theory]
    [InlineData("ContainerName", "\"db\"", "shop-db")]
    [InlineData("ContainerName", "%N", "%N")]
    [InlineData("Volume", "data:/d:ro", "shop-data:/d:ro")]
    [InlineData("Volume", "%p-data:/d", "%p-data:/d")]
    [InlineData("Volume", "%i-data:/d", "shop-%i-data:/d")]
    [InlineData("Volume", "/srv:/d", "/srv:/d")]
    [InlineData("Network", "back", "shop-back")]
    [InlineData("Network", "host", "host")]
    [InlineData("Network", "none", "none")]
    public void Only_a_name_that_two_applications_would_share_gets_the_prefix(string setting, string value, string expected) =>
        Assert.Equal(expected, Follow("X-Fleet-Container", setting, value));

    [Theory]
    [InlineData("shop", 2, false, true)]
    [InlineData("shop", 0, false, false)]
    [InlineData("blog", 2, true, false)]
    [InlineData(null, 2, false, false)]
    [InlineData(null, 2, true, true)]
    public void A_plain_name_returns_if_it_has_the_latest_own_or_adopted_data(string? owner, int day, bool isAdopting, bool returns)
    {
        var plain = Copy("data-1", "db@1.service", owner, day);
        var former = new FormerNames("shop", [plain, Copy("shop-data-1", "shop-db@1.service", "shop", 1)]);

        Assert.Equal(returns, former.KeepsUnitName("db@.service", "shop-db@.service", isAdopting));
        Assert.Equal(returns, former.KeepsVolumeName("data-%i", "shop-data-%i", isAdopting ? ["db@.service"] : [], ["db@.service"]));
    }

    private static DataCopy Copy(string volume, string unit, string? app, int day) =>
        new($"volume:{volume}", "m1", DataCopy.Current, [new(unit, app)], InUse: false, DateTimeOffset.UnixEpoch.AddDays(day));

    private static string Follow(string section, string setting, string value) =>
        new AppNames("shop", ["db.service"], owned: []).Follow(new([new(section, setting, value)])).Options[0].Value;
}
