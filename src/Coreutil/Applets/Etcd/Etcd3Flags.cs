using System.Collections.Immutable;

namespace Coreutil.Applets.Etcd;

/// <summary>
/// All flags that etcd 3.5 and 3.6 have beyond those of 2.3. Each one works, has a note because it has nothing to do, or is refused with a
/// remedy. A test compares them with docs/reference/etcd3-flags.md.
/// </summary>
internal static class Etcd3Flags
{
    private const EtcdFlagKind Number = EtcdFlagKind.Number;
    private const EtcdFlagKind Boolean = EtcdFlagKind.Boolean;
    private const EtcdFlagKind Duration = EtcdFlagKind.Duration;

    private static readonly EtcdFlag[] _working =
    [
        new("member", "config-file", "", "path to a YAML file with the settings, as in etcd 3."),
        new("member", "listen-client-http-urls", "", "list of more URLs to listen on for client traffic."),
        new("member", "listen-metrics-urls", "", "list of URLs that serve only the metrics and the probes."),
        new("member", "enable-v2", "true", "serve the keys over the v2 API.", Boolean),
        new("member", "enable-grpc-gateway", "true", "serve the v3 API as JSON too.", Boolean),
        new("member", "watch-progress-notify-interval", "10m", "time between two reports of progress to a quiet watch.", Duration),
        new("member", "corrupt-check-time", "0s", "--corruption-check-interval as a duration; 0s leaves it as it is.", Duration),
        new("limits", "max-concurrent-streams", "10000", "open calls of gRPC on one connection.", Number),
        new("clustering", "discovery-srv-name", "", "suffix of the dns srv names used to bootstrap the cluster."),
        new("clustering", "max-learners", "0", "most learners that v3 clients may add; 0 is no limit.", Number),
        new("security", "client-crl-file", "", "path to the list of revoked client certificates."),
        new("security", "client-cert-allowed-hostname", "", "comma-separated hosts, one of which a client's certificate must be for."),
        new("security", "peer-crl-file", "", "path to the list of revoked peer certificates."),
        new("security", "peer-cert-allowed-cn", "", "comma-separated common names, one of which a peer's certificate must have."),
        new("security", "peer-cert-allowed-hostname", "", "comma-separated hosts, one of which a peer's certificate must be for."),
        new("security", "peer-client-cert-file", "", "path to the certificate for calls to peers, in place of --peer-cert-file."),
        new("security", "peer-client-key-file", "", "path to the key of --peer-client-cert-file."),
        new("security", "tls-min-version", "", "oldest version of TLS ('TLS1.2' or 'TLS1.3')."),
        new("security", "tls-max-version", "", "newest version of TLS ('TLS1.2' or 'TLS1.3')."),
        new("security", "cipher-suites", "", "comma-separated cipher suites that TLS 1.2 may use."),
        new("security", "auto-tls", "false", "serve clients with a self-signed certificate.", Boolean),
        new("security", "peer-auto-tls", "false", "encrypt peer traffic with self-signed certificates, which nobody checks.", Boolean),
        new("security", "self-signed-cert-validity", "1", "years for which a self-signed certificate is valid.", Number),
        new("security", "auth-token", "simple", "'simple', or 'jwt,ttl=DURATION' for tokens that end at a fixed time."),
        new("security", "auth-token-ttl", "0", "time (in seconds) after which an unused simple token ends; 0 is never.", Number),
        new("security", "bcrypt-cost", "10", "cost of the hashes of new passwords, from 4 to 31.", Number),
        new("logging", "log-level", "info", "lowest level in the log ('debug', 'info', 'warn', 'error', 'panic' or 'fatal')."),
        new("logging", "log-outputs", "default", "comma-separated targets of the log: 'stderr', 'stdout' or files."),
        new("logging", "log-format", "console", "form of the log's lines ('console' or 'json')."),
    ];

    private static readonly EtcdFlag[] _withoutEffect =
    [
        .. Noted(
            "the leader compacts the history when it exceeds --history-bytes, however old it is",
            "auto-compaction-mode auto-compaction-retention compaction-batch-limit compaction-sleep-interval"),
        .. Noted(
            "the keys are in memory, so there is no database file to tune or defragment",
            "backend-batch-interval backend-batch-limit backend-bbolt-freelist-type bootstrap-defrag-threshold-megabytes",
            switches: "experimental-stop-grpc-service-on-defrag experimental-txn-mode-write-with-shared-buffer"),
        .. Noted(
            "each start verifies the checksums of the files, and the members compare their data by --corruption-check-interval",
            "compact-hash-check-time",
            switches: "experimental-initial-corrupt-check experimental-compact-hash-check-enabled"),
        .. Noted(
            "the end of each lease is always in the log",
            switches: "experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist"),
        .. Noted("data is always checked, the ends of leases are always kept, and there is no database file", "feature-gates"),
        .. Noted("elections always begin with a pre-vote, by --election-timeout", switches: "pre-vote initial-election-tick-advance"),
        .. Noted("the time limits between members follow --election-timeout", "raft-read-timeout raft-write-timeout"),
        .. Noted("a member that is too far behind gets a snapshot", "snapshot-catchup-entries"),
        .. Noted(
            "clients may ping at any rate, and TCP keep-alive finds a lost one within 45 seconds",
            "grpc-keepalive-interval grpc-keepalive-min-time grpc-keepalive-timeout"),
        .. Noted("a port can be used again as soon as its member has ended", switches: "socket-reuse-address socket-reuse-port"),
        .. Noted("the JSON gateway opens no connection, so it needs no certificate", "client-cert-file client-key-file"),
        .. Noted("the certificate of a calling peer is never compared with its address", switches: "peer-skip-client-san-verification"),
        .. Noted("both APIs have one store", "v2-deprecation"),
        .. Noted("there is no downgrade of a running cluster", "downgrade-check-time"),
        .. Noted("the metrics always have the histograms of durations", "metrics warning-apply-duration warning-unary-request-duration"),
        .. Noted("there is one logger, and --log-format chooses its form", "logger"),
        .. Noted("each write is synced before its answer", switches: "unsafe-no-fsync"),
        .. Noted("it belongs to --enable-log-rotation", "log-rotation-config-json"),
        .. Noted(
            "it belongs to --enable-distributed-tracing",
            "distributed-tracing-address distributed-tracing-instance-id distributed-tracing-sampling-rate "
            + "distributed-tracing-service-name"),
        .. Noted(
            "it belongs to --discovery-endpoints",
            "discovery-cacert discovery-cert discovery-key discovery-user discovery-password discovery-dial-timeout "
            + "discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout",
            switches: "discovery-insecure-transport discovery-insecure-skip-tls-verify"),
    ];

    private static readonly EtcdFlag[] _refused =
    [
        .. Refused(
            "there is no discovery over the v3 API, so use --initial-cluster, --discovery-srv or --discovery",
            "discovery-endpoints discovery-token"),
        .. Refused("remove it, and let logrotate move the file, which needs no signal", switches: "enable-log-rotation"),
        .. Refused("remove it, and use the metric grpc_server_handling_seconds", switches: "enable-distributed-tracing"),
        .. Refused("remove it, and give the service MemorySwapMax=0", switches: "memory-mlock"),
        .. Refused("remove it, because v2 always sees the keys of v3, without a prefix", "experimental-enable-v2v3"),
    ];

    /// <summary>These also exist with <c>experimental-</c> before their names.</summary>
    private static readonly string[] _onceExperimental =
    [
        "bootstrap-defrag-threshold-megabytes", "compact-hash-check-time", "compaction-batch-limit", "compaction-sleep-interval",
        "corrupt-check-time", "distributed-tracing-address", "distributed-tracing-instance-id", "distributed-tracing-sampling-rate",
        "distributed-tracing-service-name", "downgrade-check-time", "enable-distributed-tracing", "max-learners", "memory-mlock",
        "peer-skip-client-san-verification", "snapshot-catchup-entries", "warning-apply-duration", "warning-unary-request-duration",
        "watch-progress-notify-interval",
    ];

    public static ImmutableArray<EtcdFlag> All { get; } = [.. _working.Concat(_withoutEffect).Concat(_refused).SelectMany(WithOldName)];

    public static bool Has(string name) => All.Any(flag => flag.Name == name);

    private static IEnumerable<EtcdFlag> WithOldName(EtcdFlag flag) => _onceExperimental.Contains(flag.Name)
        ? [flag, flag with { Section = "", Name = $"experimental-{flag.Name}", Description = "", RenamedTo = flag.Name }]
        : [flag];

    private static IEnumerable<EtcdFlag> Noted(string note, string withValue = "", string switches = "") =>
        Unlisted(withValue, switches).Select(flag => flag with { Note = note });

    private static IEnumerable<EtcdFlag> Refused(string remedy, string withValue = "", string switches = "") =>
        Unlisted(withValue, switches).Select(flag => flag with { Remedy = remedy });

    private static IEnumerable<EtcdFlag> Unlisted(string withValue, string switches) =>
    [
        .. withValue.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(name => new EtcdFlag("", name, "", "")),
        .. switches.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(name => new EtcdFlag("", name, "", "", Boolean)),
    ];
}
