namespace Coreutil.Tests.Shared;

/// <summary>The versions of upstream etcd that <c>build.sh</c> provides.</summary>
public enum EtcdVersion
{
    /// <summary>The package of Debian 12.</summary>
    V34,

    /// <summary>The package of Debian 13.</summary>
    V35,
}

/// <summary>The command line of an upstream etcd from Debian, as the only member of its cluster, on free ports.</summary>
internal sealed record DebianEtcd(EtcdVersion Version = EtcdVersion.V34)
{
    private readonly string _metricsUrl = FreeUrl();

    /// <summary>False: it offers only the v3 API, as by default.</summary>
    public bool HasV2 { get; init; }

    public string Url { get; init; } = FreeUrl();

    public string PeerUrl { get; } = FreeUrl();

    /// <summary>More flags. They replace those of the same name.</summary>
    public string[] Flags { get; init; } = [];

    /// <summary>Succeeds when the member is ready. It has a port of its own, so it needs no certificate.</summary>
    public string HealthUrl => $"{_metricsUrl}/health";

    /// <summary>The path of the program. Skips the test if it is missing.</summary>
    public string Program => Find(Version);

    /// <inheritdoc cref="Program"/>
    public static string Find(EtcdVersion version = EtcdVersion.V34, string program = "etcd") =>
        PeerFiles.Cached($"etcd-{(version == EtcdVersion.V34 ? "3.4" : "3.5")}/usr/bin/{program}");

    public static string FreeUrl(string scheme = "http") => $"{scheme}://127.0.0.1:{FreePorts.Next()}";

    public string[] Arguments(string dataDirectory) =>
    [
        $"--enable-v2={HasV2}", "--name", "m", "--data-dir", dataDirectory, "--listen-client-urls", Url, "--advertise-client-urls", Url,
        "--listen-peer-urls", PeerUrl, "--initial-advertise-peer-urls", PeerUrl, "--initial-cluster", $"m={PeerUrl}",
        "--listen-metrics-urls", _metricsUrl, "--bcrypt-cost", "4", .. Flags,
    ];
}
