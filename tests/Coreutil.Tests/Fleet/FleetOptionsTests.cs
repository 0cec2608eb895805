using System.Collections;
using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Fleet;

// Each option of fleet.conf changes only its own setting.
public sealed class FleetOptionsTests
{
    public static TheoryData<string, string, string> Options { get; } = new()
    {
        { "verbosity=1", "Verbosity", "1" },
        { "etcd_servers=http://h:1", "EtcdServers", "http://h:1/" },
        { "etcd_root_socket=/a", "EtcdRootSocket", "/a" },
        { "etcd_peers=true", "EtcdPeers", "True" },
        { "etcd_username=a", "EtcdUsername", "a" },
        { "etcd_password=a", "EtcdPassword", "a" },
        { "etcd_keyfile=a", "EtcdKeyFile", "a" },
        { "etcd_certfile=a", "EtcdCertFile", "a" },
        { "etcd_cafile=a", "EtcdCaFile", "a" },
        { "etcd_key_prefix=/a", "EtcdKeyPrefix", "/a" },
        { "etcd_request_timeout=7", "EtcdRequestTimeout", "00:00:07" },
        { "engine_reconcile_interval=7", "EngineReconcileInterval", "00:00:07" },
        { "public_ip=10.0.0.1", "PublicIp", "10.0.0.1" },
        { "metadata=a=b", "Metadata", "[a, b]" },
        { "agent_ttl=7s", "AgentTtl", "00:00:07" },
        { "departure_ttl=7s", "DepartureTtl", "00:00:07" },
        { "units_directory=/a", "UnitsDirectory", "/a" },
        { "systemd_user=true", "SystemdUser", "True" },
        { "token_limit=7", "TokenLimit", "7" },
        { "disable_engine=true", "DisableEngine", "True" },
        { "disable_watches=true", "DisableWatches", "True" },
        { "etcd_api=v3", "EtcdApi", "V3" },
        { "enable_grpc=true", "IgnoredOptions", "enable_grpc" },
        { "verify_units=true", "IgnoredOptions", "verify_units" },
        { "authorized_keys_file=a", "IgnoredOptions", "authorized_keys_file" },
        { "listen=http://127.0.0.1:1", "Listen", "http://127.0.0.1:1/" },
        { "socket_group=ops", "SocketGroup", "ops" },
        { "advertise_api=http://h:1", "AdvertiseApi", "http://h:1/" },
        { "tls_cert_file=a", "TlsCertFile", "a" },
        { "tls_key_file=a", "TlsKeyFile", "a" },
        { "tls_client_ca_file=a", "TlsClientCaFile", "a" },
        { "metrics_listen=10.0.0.1:9101", "MetricsListen", "10.0.0.1:9101" },
        { "confd_metrics_file=/a", "ConfdMetricsFile", "/a" },
        { "unit_manager=embedded", "UnitManager", "Embedded" },
        { "state_dir=/a", "StateDirectory", "/a" },
        { "machine_id=a", "MachineId", "a" },
        { "leave_running=true", "LeaveRunning", "True" },
        { "engine_reschedule_grace=7s", "EngineRescheduleGrace", "00:00:07" },
        { "fence=true", "Fence", "True" },
        { "memory=2K", "Memory", "2048" },
        { "fence_margin=7s", "FenceMargin", "00:00:07" },
        { "docker_endpoint=unix:///a", "DockerEndpoint", "unix:///a" },
        { "ingress=true", "IsEnabled", "True" },
        { "ingress_ports=81, 444", "Ports", "(81, 444)" },
        { "ingress_trusted_proxies=10.0.0.7,fd00::/8", "TrustedProxies", "10.0.0.7/32 fd00::/8" },
        { "ingress_proxy_protocol=true", "AcceptsProxyProtocol", "True" },
        { "ingress_log=true", "LogsRequests", "True" },
        { "acme_email=a@b", "AcmeEmail", "a@b" },
        { "acme_url=https://a/dir", "AcmeUrl", "https://a/dir" },
        { "roster_file=/a", "RosterFile", "/a" },
        { "secret_key_file=/a", "SecretKeyFile", "/a" },
        { "credentials_dir=/a", "CredentialsDirectory", "/a" },
        { "fetch_dir=/a", "FetchDirectory", "/a" },
        { "fetch_limit=2K", "FetchLimit", "2048" },
        { "container_engine=podman", "ContainerEngine", "podman" },
        { "upload_limit=2K", "UploadLimit", "2048" },
    };

    [Theory]
    [MemberData(nameof(Options))]
    public void An_option_sets_its_own_property(string line, string property, string value)
    {
        var before = Describe(new());
        var after = Describe(FleetConfigReader.Read(line, "fleet.conf", _ => null, new Dictionary<string, string>()));

        Assert.Equal([$"{property}={value}"], after.Except(before));
    }

    [Fact]
    public void Every_option_is_in_this_test() =>
        Assert.Equal(FleetConfigReader.Options.Order(StringComparer.Ordinal), Options.Select(row => row.Data.Item1.Split('=')[0]).Order(StringComparer.Ordinal));

    private static string[] Describe(FleetConfig config) => [.. ValuesOf(config), .. ValuesOf(config.Ingress)];

    private static IEnumerable<string> ValuesOf(object config) => config.GetType().GetProperties()
        .Where(property => property.Name is not (nameof(FleetConfig.Ingress) or nameof(IngressConfig.AcmeDirectory)))
        .Select(property => property.GetValue(config) switch
        {
            string text => $"{property.Name}={text}",
            IEnumerable list => $"{property.Name}={string.Join(' ', list.Cast<object>())}",
            var value => $"{property.Name}={value}",
        });
}
