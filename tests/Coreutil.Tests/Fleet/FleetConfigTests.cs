using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Fleet;

// fleet's configuration (fleet.md §6): a flag overrides a variable, which overrides the file, which overrides the default.
public sealed class FleetConfigTests
{
    [Theory]
    [InlineData(null, null, null, "30s")]
    [InlineData("10s", null, null, "10s")]
    [InlineData("10s", "20s", null, "20s")]
    [InlineData("10s", "20s", "40s", "40s")]
    public void A_flag_overrides_a_variable_and_the_file(string? file, string? variable, string? flag, string expected)
    {
        var config = FleetConfigReader.Read(
            file is null ? null : $"# a comment\nagent_ttl=\"{file}\"\n",
            "fleet.conf",
            name => name == "FLEET_AGENT_TTL" ? variable : null,
            flag is null ? new Dictionary<string, string>() : new Dictionary<string, string> { ["agent_ttl"] = flag });

        Assert.Equal(expected, $"{config.AgentTtl.TotalSeconds}s");
    }

    [Theory]
    [InlineData("[\"http://a:1\",\"http://b:2\"]")]
    [InlineData("http://a:1, http://b:2")]
    public void Servers_are_a_list_with_or_without_brackets(string list)
    {
        Assert.Equal(["http://a:1/", "http://b:2/"], Read($"etcd_servers={list}").EtcdServers.Select(server => server.ToString()));
    }

    [Fact]
    public void Metadata_ignores_invalid_pairs_and_uses_the_last_value()
    {
        Assert.Equal(
            [new("disk", "ssd"), new("region", "us")], Read("metadata=\"region=eu, disk=ssd,junk,region=us\"").Metadata);
    }

    [Theory]
    [InlineData("departure_ttl=721h", "fleet.conf:1: departure_ttl: \"721h\" is not a duration of at most 720h")]
    [InlineData("agent_ttl=30", "fleet.conf:1: agent_ttl: \"30\" is not a duration of a second or more, such as 30s")]
    [InlineData("listen=:8080", "fleet.conf:1: listen: \":8080\" is not a list of unix:///path, http://host:port and https://host:port")]
    [InlineData("unit_manager=upstart", "fleet.conf:1: unit_manager: \"upstart\" is not auto, systemd or embedded")]
    [InlineData("etcd_root_socket=a/b", "fleet.conf:1: etcd_root_socket: \"a/b\" is not the path of a socket, such as /run/etcd-root/etcd.sock")]
    [InlineData("docker_endpoint=tcp://h:1", "fleet.conf:1: docker_endpoint: \"tcp://h:1\" is not a socket, such as unix:///var/run/docker.sock")]
    [InlineData("nonsense", "fleet.conf:1: \"nonsense\" is no option: write name=value, or # before a comment")]
    public void An_invalid_value_is_refused_with_its_place(string line, string message)
    {
        Assert.Equal(message, Assert.Throws<FleetStartException>(() => Read(line)).Message);
    }

    [Theory]
    [InlineData("ingress_ports=80,80", "HTTP_PORT,HTTPS_PORT")]
    [InlineData("acme_url=http://ca.invalid/directory", "an https URL")]
    [InlineData("acme_email=mailto:ann@a.test", "one mail address")]
    public void An_ingress_that_cannot_work_is_refused(string line, string expected) =>
        Assert.EndsWith(expected, Assert.Throws<FleetStartException>(() => Read(line)).Message, StringComparison.Ordinal);

    [Fact]
    public void Empty_values_order_no_certificates() => Assert.Null(Read("acme_email=\nacme_url=").Ingress.AcmeDirectory);

    private static FleetConfig Read(string file) => FleetConfigReader.Read(file, "fleet.conf", _ => null, new Dictionary<string, string>());
}
