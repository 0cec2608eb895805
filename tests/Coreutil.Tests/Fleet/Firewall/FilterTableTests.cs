using System.Net;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Firewall;

namespace Coreutil.Tests.Fleet.Firewall;

// docs/reference/private-ports.md. The functional PrivatePortsTests judge the rules in a real kernel.
public sealed class FilterTableTests
{
    [Fact]
    public void A_container_is_closed_on_the_machine_at_its_own_address_and_behind_a_random_port()
    {
        string script = new FilterTable("t") { Ports = [new(15432, 5432), new(Outer: null, 6379), new(80)], Public = [80] }.ToScript();

        Assert.Matches("set ports .*{ 15432 }", script);
        Assert.Matches("set inner_ports .*{ 5432, 6379 }", script);
        Assert.Matches("set behind_random_ports .*{ 6379 }", script);
        Assert.Matches("set public_ports .*{ 80 }", script);
    }

    [Fact]
    public void A_machine_without_containers_tracks_no_connections() =>
        Assert.DoesNotMatch(@"\bct\b", new FilterTable("t") { Ports = [new(5432)] }.ToScript());

    [Fact]
    public void The_networks_of_both_families_and_all_bridges_are_admitted()
    {
        IPNetwork[] networks = [IPNetwork.Parse("192.0.2.0/24"), IPNetwork.Parse("2001:db8::/32")];

        string script = new FilterTable("t") { Sources = networks, Bridges = ["br-1"] }.ToScript();

        Assert.Matches("set sources4 .*{ 192.0.2.0/24 }", script);
        Assert.Matches("set sources6 .*{ 2001:db8::/32 }", script);
        Assert.Matches("set bridges .*docker0.*br-1", script);
    }

    [Theory]
    [InlineData(5432)]
    [InlineData(15432)]
    public void Either_number_of_a_published_port_closes_its_TCP_side_in_both_families(int port)
    {
        PublishedPort[] ports =
            [new("0.0.0.0", 15432, 5432, "tcp"), new("::", 15432, 5432, "tcp"), new("::", 5432, 5432, "udp"), new("::", 81, 80, "tcp")];

        Assert.Equal([new(15432, Family: null)], SeenPort.Of(new("db", "running", Health: null, Restarts: 0, [.. ports]), port));
    }

    [Fact]
    public void A_public_port_stays_open_although_a_container_was_seen_on_it() =>
        Assert.DoesNotMatch("8080", new FilterTable("t") { Seen = [new(8080, null), new(8080, "ipv6")], Public = [8080] }.ToScript());

    [Fact]
    public void The_containers_of_a_bridge_get_their_replies_before_anything_is_dropped() =>
        Assert.Matches(@"ct direction reply accept\s+fib daddr type local drop", new FilterTable("t") { Bridges = ["br-1"] }.ToScript());
}
