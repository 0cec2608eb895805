using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Coreutil.Cluster.Discovery;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Applets.Etcd;

/// <summary>The result of reading flags and environment: the configuration and warnings, or the error message.</summary>
internal sealed partial record EtcdSettings(EtcdConfig Config, Joining Joining, ImmutableArray<string> Warnings, string? Failure)
{
    /// <summary>The failure is the one to which upstream etcd adds an explanation.</summary>
    public bool LacksAdvertisedUrls { get; private init; }

    /// <inheritdoc cref="GivenFlags.Notes"/>
    public ImmutableArray<string> Notes { get; private init; } = [];

    public EtcdLog Log { get; private init; } = EtcdLog.Default;

    public AutoTls AutoTls { get; private init; } = new();

    public static EtcdSettings Read(IReadOnlyDictionary<string, string> flags, Func<string, string?> variable)
    {
        var sources = new GivenFlags();
        try
        {
            sources.Read(flags, variable);
            var given = sources.Values;
            TranslateOldAddresses(given);
            bool isMadeForEtcd3 = sources.HasFlagOfEtcd3 && !given.ContainsKey("enable-v3");
            var config = AddFlagsOfEtcd3(ToConfig(given), given) with { FoundsWithV3 = isMadeForEtcd3 };
            return new EtcdSettings(config, ToJoining(given), [.. sources.Warnings, .. FindWarnings(config, given)], null)
            {
                Notes = [.. sources.Notes],
                Log = ToLog(given),
                AutoTls = ToAutoTls(config, given),
            };
        }
        catch (FormatException wrong)
        {
            return new EtcdSettings(new EtcdConfig(), new Joining(), [.. sources.Warnings], wrong.Message)
            {
                LacksAdvertisedUrls = wrong is NotAdvertisedException,
            };
        }
    }

    private static IEnumerable<string> FindWarnings(EtcdConfig config, Dictionary<string, string> given)
    {
        if (config.DataDirectory.Length == 0)
        {
            yield return $"etcdmain: no data-dir provided, using default data-dir ./{config.EffectiveDataDirectory}";
        }

        if (config is { HasRootForPeers: true, PeerTls.RequiresClientCertificate: false })
        {
            yield return "etcdmain: --root-for-peers has no effect without --peer-client-cert-auth";
        }

        if (FindOpenPort(config.ClientTls, config.ListenClientUrls, prefix: "") is { } ofClients)
        {
            yield return ofClients;
        }

        if (FindOpenPort(config.PeerTls, config.ListenPeerUrls, prefix: "peer-") is { } ofPeers)
        {
            yield return ofPeers;
        }

        if (Text(given, "auth-token").Contains("-key=", StringComparison.Ordinal))
        {
            yield return "etcdmain: the keys of --auth-token are not used: the cluster signs its own tokens, and accepts no others";
        }
    }

    /// <summary>
    /// Converts the old address flags (etcd.md §4). Without a bind address, the port of an address is bound on all interfaces. An old flag together with its
    /// new form is an error.
    /// </summary>
    private static void TranslateOldAddresses(Dictionary<string, string> given)
    {
        foreach (var (old, current) in EtcdFlags.OldAddresses)
        {
            if (given.TryGetValue(old.Name, out string? address))
            {
                if (given.ContainsKey(current))
                {
                    throw new FormatException($"Set only one of flags -{current} and -{old.Name}");
                }

                given[current] = "http://" + Address(old.Name, address);
            }
        }

        foreach (var (advertised, listen) in ((string, string)[])[("addr", "listen-client-urls"), ("peer-addr", "listen-peer-urls")])
        {
            if (given.TryGetValue(advertised, out string? address))
            {
                given.TryAdd(listen, $"http://[::]:{Address(advertised, address).Port}");
            }
        }
    }

    private static Joining ToJoining(Dictionary<string, string> given)
    {
        string url = Text(given, "discovery");
        if (url.Length > 0 && !(Uri.TryCreate(url, UriKind.Absolute, out var parsed) && parsed.Scheme is "http" or "https"))
        {
            throw new FormatException($"invalid value {GoQuote.Quote(url)} for flag -discovery: it must be http://HOST/TOKEN or https://HOST/TOKEN");
        }

        string through = Text(given, "discovery-proxy");
        return new Joining
        {
            DiscoveryUrl = url,
            DiscoveryProxy = through.Length == 0 ? null : new Uri(through.StartsWith("http", StringComparison.Ordinal) ? through : "http://" + through),
            FallsBackToProxy = OneOf(given, "discovery-fallback", "exit", "proxy") == "proxy",
            SrvDomain = Text(given, "discovery-srv"),
            SrvName = Text(given, "discovery-srv-name"),
            IsProxy = OneOf(given, "proxy", "off", "readonly", "on") != "off",
            Peers = Peers(given),
            RosterFile = Text(given, "roster-file"),
        };
    }

    private static ImmutableArray<string> Peers(Dictionary<string, string> given)
    {
        string text = given.GetValueOrDefault("peers", "");
        if (given.GetValueOrDefault("peers-file") is { Length: > 0 } file)
        {
            try
            {
                text = TextFile.Read(file).Text;
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                throw new FormatException($"-peers-file: {failure.Reason()}", failure);
            }
        }

        return [.. text.Split([',', '\n', ' '], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(peer => peer.Contains("://", StringComparison.Ordinal) ? peer.TrimEnd('/') : "http://" + peer)
            .Select(peer => UrlRules.Refuse(peer) is { } refusal ? throw new FormatException($"-peers: {refusal}") : peer)];
    }

    private static string OneOf(Dictionary<string, string> given, string name, params string[] allowed) =>
        allowed.Contains(Text(given, name), StringComparer.Ordinal)
            ? Text(given, name)
            : throw new FormatException($"invalid value {GoQuote.Quote(Text(given, name))} for flag -{name}: it must be one of {string.Join(", ", allowed)}");

    private static EtcdConfig ToConfig(Dictionary<string, string> given)
    {
        string[] bootstraps = [.. ((string[])["discovery", "initial-cluster", "discovery-srv"]).Where(name => given.GetValueOrDefault(name, "").Length > 0)];
        if (bootstraps.Length > 1)
        {
            throw new FormatException("multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", \"discovery\" or \"discovery-srv\"");
        }

        // A proxy advertises nothing. As in upstream etcd, this also applies to a process that may become a proxy.
        bool mayBeProxy = Text(given, "proxy") != "off" || (Text(given, "discovery").Length > 0 && Text(given, "discovery-fallback") == "proxy");
        if (given.ContainsKey("listen-client-urls") && !given.ContainsKey("advertise-client-urls") && !mayBeProxy)
        {
            throw new NotAdvertisedException();
        }

        ulong heartbeat = Number(given, "heartbeat-interval");
        ulong election = Number(given, "election-timeout");
        if (heartbeat == 0 || 5 * heartbeat > election)
        {
            throw new FormatException($"-election-timeout[{election}ms] should be at least as 5 times as -heartbeat-interval[{heartbeat}ms]");
        }

        if (election > 50000)
        {
            throw new FormatException($"-election-timeout[{election}ms] is too long, and should be set less than 50000ms");
        }

        var usual = new EtcdConfig();
        return new EtcdConfig
        {
            Name = Text(given, "name"),
            DataDirectory = given.GetValueOrDefault("data-dir", ""),
            WalDirectory = Text(given, "wal-dir"),
            ListenClientUrls = [.. Urls(given, "listen-client-urls"), .. RootSocket(given)],
            ListenPeerUrls = Urls(given, "listen-peer-urls"),
            AdvertiseClientUrls = Urls(given, "advertise-client-urls"),
            InitialAdvertisePeerUrls = Urls(given, "initial-advertise-peer-urls"),
            InitialCluster = Text(given, "initial-cluster"),
            InitialClusterToken = Text(given, "initial-cluster-token"),
            JoinsExistingCluster = OneOf(given, "initial-cluster-state", "new", "existing") == "existing",
            ForcesNewCluster = Flag(given, "force-new-cluster"),
            AcceptsLossAfter = Number(given, "accept-loss-after"),
            IsReconfigurationStrict = Flag(given, "strict-reconfig-check"),
            SnapshotCount = Math.Max(1, Number(given, "snapshot-count")),
            SnapshotsFollowStoreSize = !given.ContainsKey("snapshot-count"),
            MaximumSnapshots = Count(given, "max-snapshots"),
            MaximumWals = Count(given, "max-wals"),
            MaximumRequestBytes = Count(given, "max-request-bytes"),
            MaximumV3RequestBytes =
                given.ContainsKey("max-request-bytes") ? Count(given, "max-request-bytes") : usual.MaximumV3RequestBytes,
            MaximumTxnOperations = Math.Max(1, Count(given, "max-txn-ops")),
            HistoryBytes = Size(given, "history-bytes") ?? usual.HistoryBytes,
            EnablesV3 = Flag(given, "enable-v3"),
            MaximumKeyBytes = Count(given, "max-key-bytes"),
            MaximumWatches = Count(given, "max-watches"),
            QuotaBytes = Size(given, "quota-backend-bytes"),
            CorruptionCheckInterval = Milliseconds(given, "corruption-check-interval"),
            ListenBridges = List(given, "listen-bridges").All(Bridge.IsPattern)
                ? List(given, "listen-bridges")
                : throw new FormatException($"-listen-bridges takes {Bridge.FormOfNames}"),
            HostWhitelist = List(given, "host-whitelist"),
            ProtectedKeys = List(given, "protected-keys"),
            HeartbeatInterval = TimeSpan.FromMilliseconds(heartbeat),
            ElectionTimeout = TimeSpan.FromMilliseconds(election),
            Cors = List(given, "cors"),
            ClientTls = Tls(given, ""),
            PeerTls = Tls(given, "peer-"),
            HasRootForPeers = Flag(given, "root-for-peers"),
            Proxy = new ProxySettings
            {
                IsReadOnly = Text(given, "proxy") == "readonly",
                FailureWait = Milliseconds(given, "proxy-failure-wait"),
                RefreshInterval = Milliseconds(given, "proxy-refresh-interval"),
                DialTimeout = Milliseconds(given, "proxy-dial-timeout"),
                WriteTimeout = Milliseconds(given, "proxy-write-timeout"),
                ReadTimeout = Milliseconds(given, "proxy-read-timeout"),
            },
            EventWindow = given.ContainsKey("event-window") ? Math.Max(1, Count(given, "event-window")) : null,
        };
    }

    private static ImmutableArray<string> List(Dictionary<string, string> given, string name) =>
        [.. Text(given, name).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)];

    private static string Text(Dictionary<string, string> given, string name) =>
        given.GetValueOrDefault(name) ?? EtcdFlags.All.First(flag => flag.Name == name).Default;

    private static bool Flag(Dictionary<string, string> given, string name) => GoFlags.ParseBoolean(Text(given, name)) ?? false;

    private static ulong Number(Dictionary<string, string> given, string name) =>
        ulong.TryParse(Text(given, name), NumberStyles.None, CultureInfo.InvariantCulture, out ulong number)
            ? number
            : throw new FormatException($"invalid value {GoQuote.Quote(Text(given, name))} for flag -{name}: not a number");

    private static int Count(Dictionary<string, string> given, string name) => (int)Math.Min(Number(given, name), int.MaxValue);

    /// <summary>Returns null for 0 or less, which selects the default.</summary>
    private static long? Size(Dictionary<string, string> given, string name) =>
        !Text(given, name).StartsWith('-') && Number(given, name) is > 0 and <= long.MaxValue and var bytes ? (long)bytes : null;

    private static TimeSpan Milliseconds(Dictionary<string, string> given, string name) => TimeSpan.FromMilliseconds(Count(given, name));

    private static ImmutableArray<Uri> Urls(Dictionary<string, string> given, string name)
    {
        string[] words = Text(given, name).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return words.Length == 0 ? throw new FormatException($"--{name}: no valid URLs given") : [.. words.Order(StringComparer.Ordinal).Select(word => Url(name, word))];
    }

    /// <summary>Returns the listener for root. It is a separate setting, so that it stays when the URLs are changed.</summary>
    private static IEnumerable<Uri> RootSocket(Dictionary<string, string> given) =>
        Text(given, "root-socket") is { Length: > 0 } path ? [new Uri($"unix://{path}")] : [];

    /// <summary>Parses a URL with the rules and messages of upstream etcd. A slash after the port is accepted.</summary>
    private static Uri Url(string name, string word)
    {
        string trimmed = word.TrimEnd('/');
        return UrlRules.Refuse(trimmed) is { } refusal ? throw new FormatException($"--{name}: {refusal}")
            : Uri.TryCreate(trimmed, UriKind.Absolute, out var url) ? url
            : throw new FormatException($"--{name}: not a URL: {word}");
    }

    private static IPEndPoint Address(string name, string text) =>
        IPEndPoint.TryParse(text, out var address) && address.Port != 0 && text.Contains(':', StringComparison.Ordinal)
            ? address
            : throw new FormatException($"invalid value {GoQuote.Quote(text)} for flag -{name}: it must be ip:port");
}

file sealed class NotAdvertisedException()
    : FormatException("-advertise-client-urls is required when -listen-client-urls is set explicitly");
