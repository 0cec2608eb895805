using Coreutil.Applets.Fleetctl.Alerts;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Overview;

namespace Coreutil.Tests.Fleet.Alerts;

// What logs and exec choose without a quorum: docs/reference/alerts.md.
public sealed class WithoutQuorumTests
{
    [Theory]
    [InlineData(null)]
    [InlineData("node")]
    [InlineData("c0f")]
    public void A_name_means_only_the_unit_of_its_application_on_this_machine(string? machine)
    {
        string[] names = ["db.service", "shop-db.service", "test-db.service"];
        LocalUnitRow[] units = [.. names.Select(name => new LocalUnitRow(name, "active", "running"))];
        var local = new WithoutQuorum(new("c0ffee", "node", EtcdHealth.Of([]), units), new FleetApiException("no quorum"));

        Assert.Equal("shop-db.service", Assert.Single(local.Select("db", "shop", machine)).Name);
    }
}
