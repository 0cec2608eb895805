using Coreutil.Applets.Etcd;
using Coreutil.Core.Tls;

namespace Coreutil.Tests.Applets.Etcd;

/// <summary>etcd.md §4.</summary>
public sealed class EtcdSettingsTests
{
    [Theory]
    [InlineData("listen-client-urls=http://h:1", "-advertise-client-urls is required when -listen-client-urls is set explicitly")]
    [InlineData("addr=10.0.0.1:4001 advertise-client-urls=http://h:1", "Set only one of flags -advertise-client-urls and -addr")]
    [InlineData("addr=nonsense", "invalid value \"nonsense\" for flag -addr: it must be ip:port")]
    [InlineData("election-timeout=400", "-election-timeout[400ms] should be at least as 5 times as -heartbeat-interval[100ms]")]
    [InlineData("election-timeout=60000", "-election-timeout[60000ms] is too long, and should be set less than 50000ms")]
    [InlineData("discovery=http://d/t initial-cluster=m=http://h:1", "multiple discovery or bootstrap flags are set.")]
    [InlineData("cert-file=a.pem", "--cert-file and --key-file are given together or not at all")]
    [InlineData("advertise-client-urls=h:1", "--advertise-client-urls: URL scheme must be http or https: h:1")]
    [InlineData("proxy=maybe", "invalid value \"maybe\" for flag -proxy")]
    [InlineData("discovery=nowhere", "invalid value \"nowhere\" for flag -discovery")]
    [InlineData("peers=10.0.0.1", "-peers: URL address does not have the form")]
    public void Invalid_flags_are_refused_in_one_line(string flags, string start)
    {
        var settings = EtcdSettings.Read(Flags(flags), _ => null);

        Assert.StartsWith(start, settings.Failure, StringComparison.Ordinal);
    }

    // Containers of the CoreOS era connect to the host at 172.17.42.1:4001, independent of the address that etcd advertises.
    [Fact]
    public void An_address_of_0_4_listens_on_every_interface()
    {
        var settings = EtcdSettings.Read(Flags("addr=10.0.0.1:4001 peer-addr=10.0.0.1:7001"), _ => null);

        Assert.Null(settings.Failure);
        Assert.Equal("http://10.0.0.1:4001", Assert.Single(settings.Config.AdvertiseClientUrls).OriginalString);
        Assert.Equal("http://[::]:4001", Assert.Single(settings.Config.ListenClientUrls).OriginalString);
        Assert.Equal("http://[::]:7001", Assert.Single(settings.Config.ListenPeerUrls).OriginalString);
    }

    [Fact]
    public void An_address_of_0_4_listens_only_on_its_bind_address()
    {
        var config = Read("addr=10.0.0.1:4001 bind-addr=127.0.0.1:4002 peer-addr=10.0.0.1:7001 peer-bind-addr=127.0.0.1:7002").Config;

        Assert.Equal("http://127.0.0.1:4002", Assert.Single(config.ListenClientUrls).OriginalString);
        Assert.Equal("http://127.0.0.1:7002", Assert.Single(config.ListenPeerUrls).OriginalString);
        Assert.Equal("http://10.0.0.1:4001", Assert.Single(config.AdvertiseClientUrls).OriginalString);
        Assert.Equal("http://10.0.0.1:7001", Assert.Single(config.InitialAdvertisePeerUrls).OriginalString);
    }

    [Fact]
    public void A_flag_overrides_its_variable_and_an_empty_variable_is_ignored()
    {
        var environment = new Dictionary<string, string?>
        {
            ["ETCD_NAME"] = "variable",
            ["ETCD_DATA_DIR"] = "",
            ["ETCD_EVENT_WINDOW"] = "1000",
            ["ETCD_PEER_ELECTION_TIMEOUT"] = "500",
        };

        var settings = EtcdSettings.Read(Flags("name=flag"), environment.GetValueOrDefault);

        Assert.Equal(("flag", "", 1000), (settings.Config.Name, settings.Config.DataDirectory, settings.Config.EventWindow));
        Assert.Equal(["flags: flag \"-peer-election-timeout\" is no longer supported - ignoring.", "etcdmain: no data-dir provided, using default data-dir ./flag.etcd"], settings.Warnings.AsEnumerable());
    }

    [Theory]
    [InlineData("heartbeat-interval=100 election-timeout=500", true)]
    [InlineData("heartbeat-interval=100 election-timeout=499", false)]
    [InlineData("heartbeat-interval=100 election-timeout=50000", true)]
    [InlineData("heartbeat-interval=100 election-timeout=50001", false)]
    [InlineData("listen-client-urls=http://h:1 proxy=on", true)]
    [InlineData("listen-client-urls=http://h:1 discovery=http://d/t", true)]
    [InlineData("listen-client-urls=http://h:1 discovery=http://d/t discovery-fallback=exit", false)]
    public void Limits_are_allowed_values(string flags, bool isAllowed) => Assert.Equal(isAllowed, EtcdSettings.Read(Flags(flags), _ => null).Failure is null);

    // Each setting has a different value. The test therefore fails if two settings are confused.
    [Fact]
    public void Every_flag_sets_its_own_setting()
    {
        var config = Read(
            "name=n data-dir=d wal-dir=w snapshot-count=11 heartbeat-interval=12 election-timeout=130 max-snapshots=14 max-wals=15 event-window=16",
            "max-request-bytes=17 max-key-bytes=18 max-watches=19 quota-backend-bytes=20 corruption-check-interval=26 protected-keys=/e,/f host-whitelist=c,d cors=a,b initial-cluster=n=http://n:3 initial-cluster-state=existing initial-cluster-token=t",
            "listen-peer-urls=http://127.0.0.1:1 listen-client-urls=http://127.0.0.1:2 initial-advertise-peer-urls=http://n:3 advertise-client-urls=http://n:4",
            "proxy=readonly proxy-failure-wait=21 proxy-refresh-interval=22 proxy-dial-timeout=23 proxy-write-timeout=24 proxy-read-timeout=25").Config;

        Assert.Equal(("n", "d", "w", 11ul), (config.Name, config.DataDirectory, config.WalDirectory, config.SnapshotCount));
        Assert.Equal((12, 130), (config.HeartbeatInterval.TotalMilliseconds, config.ElectionTimeout.TotalMilliseconds));
        Assert.Equal((14, 15, 16), (config.MaximumSnapshots, config.MaximumWals, config.EventWindow));
        Assert.Equal((17, 18, 19, 20), (config.MaximumRequestBytes, config.MaximumKeyBytes, config.MaximumWatches, config.QuotaBytes ?? 0));
        Assert.Equal(["c", "d"], config.HostWhitelist);
        Assert.Equal(["/e", "/f"], config.ProtectedKeys);
        Assert.Equal(26, config.CorruptionCheckInterval.TotalMilliseconds);
        Assert.Equal(("n=http://n:3", "t", true), (config.InitialCluster, config.InitialClusterToken, config.JoinsExistingCluster));
        Assert.Equal(["a", "b"], config.Cors);
        Assert.Equal([1, 2, 3, 4], ((Uri[])[config.ListenPeerUrls[0], config.ListenClientUrls[0], config.InitialAdvertisePeerUrls[0], config.AdvertiseClientUrls[0]]).Select(url => url.Port));
        Assert.Equal((true, 21, 22), (config.Proxy.IsReadOnly, config.Proxy.FailureWait.TotalMilliseconds, config.Proxy.RefreshInterval.TotalMilliseconds));
        Assert.Equal((23, 24, 25), (config.Proxy.DialTimeout.TotalMilliseconds, config.Proxy.WriteTimeout.TotalMilliseconds, config.Proxy.ReadTimeout.TotalMilliseconds));
    }

    // Changed client URLs must not lock out root or fleetd.
    [Theory]
    [InlineData("root-socket=/run/a.sock", "http://localhost:2379 http://localhost:4001 unix:///run/a.sock")]
    [InlineData("root-socket=/run/a.sock listen-client-urls=http://127.0.0.1:1 advertise-client-urls=http://h:1", "http://127.0.0.1:1 unix:///run/a.sock")]
    public void The_socket_for_root_is_independent_of_the_client_URLs(string flags, string urls) =>
        Assert.Equal(urls, string.Join(' ', Read(flags).Config.ListenClientUrls.Select(url => url.OriginalString)));

    // The older --ca-file replaces --trusted-ca-file. It also requires client certificates.
    [Theory]
    [InlineData("cert-file=c key-file=k trusted-ca-file=t", "c k t False", "   False")]
    [InlineData("cert-file=c key-file=k client-cert-auth=true", "c k  True", "   False")]
    [InlineData("cert-file=c key-file=k ca-file=a", "c k a True", "   False")]
    [InlineData("peer-cert-file=c peer-key-file=k peer-trusted-ca-file=t", "   False", "c k t False")]
    [InlineData("peer-cert-file=c peer-key-file=k peer-client-cert-auth=true", "   False", "c k  True")]
    [InlineData("peer-cert-file=c peer-key-file=k peer-ca-file=a", "   False", "c k a True")]
    public void Clients_and_peers_have_certificates_of_their_own(string flags, string client, string peer)
    {
        var config = Read(flags).Config;

        Assert.Equal((client, peer), (Show(config.ClientTls), Show(config.PeerTls)));
        static string Show(TlsSettings tls) => $"{tls.CertificateFile} {tls.KeyFile} {tls.TrustedCaFile} {tls.RequiresClientCertificate}";
    }

    [Theory]
    [InlineData("discovery=http://d/t discovery-fallback=exit discovery-proxy=p:1", "http://d/t http://p:1/ False  False ")]
    [InlineData("discovery-srv=example.com", "  True example.com False ")]
    [InlineData("proxy=on peers=a:1,http://b:2/", "  True  True http://a:1 http://b:2")]
    public void The_flags_select_how_the_cluster_is_found(string flags, string expected)
    {
        var joining = Read(flags).Joining;

        Assert.Equal(expected, $"{joining.DiscoveryUrl} {joining.DiscoveryProxy} {joining.FallsBackToProxy} {joining.SrvDomain} {joining.IsProxy} {string.Join(' ', joining.Peers)}");
    }

    private static EtcdSettings Read(params string[] flags)
    {
        var settings = EtcdSettings.Read(Flags(string.Join(' ', flags)), _ => null);
        Assert.Null(settings.Failure);
        return settings;
    }

    private static Dictionary<string, string> Flags(string text) =>
        text.Split(' ').Select(word => word.Split('=', 2)).ToDictionary(pair => pair[0], pair => pair[1], StringComparer.Ordinal);
}
