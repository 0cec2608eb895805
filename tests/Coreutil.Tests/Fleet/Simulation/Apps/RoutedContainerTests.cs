using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/container-files.md, "Data".
public sealed class RoutedContainerTests
{
    [Fact]
    public void The_next_version_of_a_container_gets_its_volume_and_its_route()
    {
        using var fleet = new ScriptedFleet();
        foreach (string version in (string[])["v1", "v2"])
        {
            string file = fleet.Write("db.container", ContainerText(version, "data", "Port=auto\nCheck=/\nRoute=http://a.test"));
            var (exit, text) = fleet.Fleetctl($"deploy --app shop {file}");
            Assert.True(exit == 0, text);
        }

        Assert.Equal("shop-db/m1/v2", fleet.Running);
        Assert.Equal(["shop-db.service/m1"], fleet.Behind("a.test"));
        Assert.Equal(new("shop-db.service", "m1", "shop-data", Serial: 2, Found: 1), fleet.Data.Uses[^1]);
    }
}
