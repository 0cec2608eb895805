using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;

namespace Coreutil.Tests.Cluster.Setup;

// setup(8), "Files": the drop-ins that make the services parts of a cluster.
public sealed class InstalledServicesTests : PreparedMember
{
    private FakeSystemd Systemd => new(Etcd.Root);

    private ConfigUnit[] Units => [.. InstalledServices.For(Member, Files, program: null, startsConfd: false, Etcd.Root)];

    [Theory]
    [InlineData("etcd", "ETCD_PEER_CLIENT_CERT_AUTH=true")]
    [InlineData("etcd", "ETCD_ROOT_FOR_PEERS=true")]
    [InlineData("etcd", "ETCD_LISTEN_PEER_URLS=https:")]
    [InlineData("etcd", "ETCD_ROSTER_FILE=/")]
    [InlineData("fleet", "FLEET_LISTEN=unix:.*,https:")]
    [InlineData("fleet", "FLEET_TLS_CLIENT_CA_FILE=/")]
    [InlineData("fleet", "RestartPreventExitStatus=78")]
    [InlineData("fleet", "FLEET_ETCD_CAFILE=.*/trusted.pem")]
    [InlineData("fleet", "FLEET_ETCD_CERTFILE=/")]
    [InlineData("fleet", "FLEET_ROSTER_FILE=/")]
    [InlineData("fleet", "FLEET_PUBLIC_IP=127.0.0.1")]
    public void The_ports_of_a_member_are_open_only_to_its_cluster(string service, string setting) =>
        Assert.Matches(setting, SettingsOf(service));

    [Fact]
    public void After_its_first_start_an_etcd_without_data_begins_no_second_cluster()
    {
        Assert.DoesNotMatch("INITIAL_CLUSTER", SettingsOf("etcd"));

        Files.Begin(Member);

        Assert.Matches($"INITIAL_CLUSTER_STATE=existing\n.*INITIAL_CLUSTER=a={Member.PeerUrl}\n", SettingsOf("etcd"));
    }

    [Fact]
    public void A_worker_has_no_peer_port_and_no_engine()
    {
        File.WriteAllText(Files.RosterPath, (Files.Roster! with { Own = Store.Own with { IsWorker = true } }).ToJson());

        Assert.DoesNotMatch("LISTEN_PEER", SettingsOf("etcd"));
        Assert.DoesNotMatch("ETCD_PEERS", SettingsOf("fleet"));
        Assert.Matches("FLEET_DISABLE_ENGINE=true", SettingsOf("fleet"));
    }

    [Fact]
    public void The_daemons_start_after_the_tunnel_that_has_their_address()
    {
        Assert.DoesNotMatch("After=", SettingsOf("etcd"));

        Systemd.Write("/etc/wireguard/lo.conf");

        Assert.All(["etcd", "fleet"], service => Assert.Matches(@"\n\[Unit\]\nAfter=wg-quick@lo.service\n", SettingsOf(service)));
    }

    [Fact]
    public void A_confd_that_must_not_start_is_not_enabled_either() =>
        Assert.Equal([("restart", true), ("restart", true), ("", false)], Units.Select(unit => (unit.Command, unit.IsEnabled)));

    [Theory]
    [InlineData(FakeSystemd.OwnUnit, "stop")]
    [InlineData("ExecStart=/usr/bin/etcd", null)]
    public void An_external_etcd_replaces_only_our_own(string installed, string? command)
    {
        Systemd.Write("/lib/systemd/system/etcd.service", installed);
        Assert.DoesNotMatch("EnvironmentFile", SettingsOf("fleet"));

        ExternalEtcd.Save(new($"{Etcd.Url}", User: "fleet", Password: "hush"), Files.EtcdDirectory);

        Assert.Equal(command, Array.Find(Units, unit => unit.Name == DaemonUnits.Etcd)?.Command);
        Assert.Matches("FLEET_ETCD_ROOT_SOCKET=\nEnvironmentFile=/", SettingsOf("fleet"));
        Assert.Matches($"-node {Etcd.Url} -basic-auth", SettingsOf("confd"));
    }

    private string SettingsOf(string service) => Units.Single(unit => unit.Name == $"{service}.service").DropIns[0].Content;
}
