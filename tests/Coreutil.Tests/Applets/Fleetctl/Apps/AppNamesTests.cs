using Coreutil.Applets.Fleetctl.Apps;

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
}
