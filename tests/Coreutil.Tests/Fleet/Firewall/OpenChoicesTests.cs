using System.Net;
using Coreutil.Cluster.Checks;
using Coreutil.Core.Net;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation;

namespace Coreutil.Tests.Fleet.Firewall;

// docs/reference/private-ports.md, "A cluster that has not chosen".
public sealed class OpenChoicesTests
{
    [Theory]
    [InlineData("10.0.0.1 10.0.0.2", false, "", "PortsAreOpen")]
    [InlineData("10.0.0.1 10.0.0.2", true, "", "")]
    [InlineData("127.0.0.1 ::1", false, "", "")]
    [InlineData("203.0.113.1", true, "", "")]
    [InlineData("203.0.113.1 203.0.113.1", true, "", "")]
    [InlineData("10.0.0.1 203.0.113.2", true, "", "NetworkIsPublic")]
    [InlineData("2001:db8::1 2001:db8::2", true, "203.0.113.0/24", "NetworkIsPublic")]
    [InlineData("203.0.113.1 203.0.113.2", true, "203.0.113.1", "NetworkIsPublic")]
    [InlineData("203.0.113.1 198.51.100.2", true, "203.0.113.0/24,198.51.100.2", "")]
    [InlineData("100.64.0.1 fd00::1", true, "", "")]
    public void An_alert_and_the_check_name_what_nobody_has_chosen(string addresses, bool hasChoice, string networks, string alert)
    {
        var snapshot = ClusterAt(addresses) with { HasPortChoice = hasChoice, PublicNetworks = networks };

        Assert.Equal(alert, string.Concat(AlertsOf(snapshot).Select(one => one.Name)));
        Assert.Equal(alert.Length > 0, PortRules.Check(new(Roster.Open, snapshot, Members: []), "setup").Any(result => result.IsAdvice));
    }

    [Fact]
    public void A_plain_fleetd_has_no_choice_to_make()
    {
        var cluster = new SketchedCluster { Registry = ClusterAt("203.0.113.1 203.0.113.2") };
        cluster.ChangeMachines("m0 m1", machine => machine with { PortFilter = null });

        Assert.Empty(AlertsOf(cluster.Registry));
    }

    [Theory]
    [InlineData("203.0.113.1 203.0.113.6", "203.0.113.0/29")]
    [InlineData("5.9.0.1 203.0.113.6", "0.0.0.0/0")]
    [InlineData("10.0.0.1 203.0.113.6", "203.0.113.6/32")]
    [InlineData("2001:db8::1 2001:db8:0:1::1 203.0.113.6", "2001:db8::/63,203.0.113.6/32")]
    public void The_command_of_the_alert_ends_it(string addresses, string network)
    {
        var snapshot = ClusterAt(addresses) with { HasPortChoice = true };

        Assert.Matches($"^coreutil setup --network '?{network}'?$", Assert.Single(AlertsOf(snapshot)).Next);
        Assert.All(network.Split(','), one => Assert.True(PublicAddress.IsIn(IPNetwork.Parse(one))));
        Assert.Empty(AlertsOf(snapshot with { PublicNetworks = network }));
    }

    [Fact]
    public void The_registry_has_the_choices_also_if_they_leave_all_open()
    {
        using var fleet = new ScriptedFleet();
        var store = new RosterStore(fleet.Store, fleet.Paths);
        Assert.False(fleet.Registry.HasPortChoice);

        fleet.Do(cancel => store.WriteAsync(PrivatePorts.Off, cancel));
        fleet.Do(cancel => store.WriteAsync(new PublicNetworks("203.0.113.0/24"), cancel));

        Assert.Equal((true, "203.0.113.0/24"), (fleet.Registry.HasPortChoice, fleet.Registry.PublicNetworks));
    }

    internal static RegistrySnapshot ClusterAt(string addresses)
    {
        var cluster = new SketchedCluster { Registry = new() { Layout = RegistryLayout.Native } };
        foreach (var (index, address) in addresses.Split(' ').Index())
        {
            cluster.Set(Fleets.Machine($"m{index}") with { IsNative = true, PublicIp = address, PortFilter = new() });
        }

        return cluster.Registry;
    }

    private static IEnumerable<Alert> AlertsOf(RegistrySnapshot snapshot) =>
        AlertRules.Find(new(snapshot, new([], [], []), DateTimeOffset.UnixEpoch, new(), Known: [])).Select(fault => fault.Alert);
}
