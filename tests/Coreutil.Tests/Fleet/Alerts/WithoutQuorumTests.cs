using Coreutil.Fleet.Api;
using Coreutil.Fleet.Overview;
using Coreutil.Fleetctl.Inspection;
using Coreutil.Fleetctl.Lists;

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

    [Theory]
    [InlineData(MemberRow.Healthy, "fleetd is not ready")]
    [InlineData(MemberRow.Unhealthy, "fleetd cannot use etcd")]
    public void A_healthy_etcd_is_not_blamed(string state, string notice)
    {
        var local = new WithoutQuorum(new("c0ffee", "node", EtcdHealth.Of([new("1", "", "h1", "", state, "")]), []), new("refused"));

        Assert.StartsWith(notice, local.Notice, StringComparison.Ordinal);
    }

    [Fact]
    public void A_command_needs_one_service_and_takes_a_running_instance()
    {
        string[] running = ["web@2.service", "db.timer", "db.service"];
        LocalUnitRow[] units = [new("web@1.service", "failed", "failed"), .. running.Select(name => new LocalUnitRow(name, "active", ""))];
        var local = new WithoutQuorum(new("c0ffee", "node", EtcdHealth.Of([]), units), new FleetApiException("no quorum"));

        Assert.Equal(("web@2.service", "db.service"), (Find("web@"), Find("db*")));
        Assert.Matches("Name one service", Assert.Throws<FleetApiException>(() => Find("*")).Advice);

        string Find(string word) => UnitLocator.FindLocal(local, word, app: null, machine: null);
    }
}
