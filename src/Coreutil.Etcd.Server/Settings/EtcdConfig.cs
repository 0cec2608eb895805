using System.Collections.Immutable;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Heap;

namespace Coreutil.Etcd.Server.Settings;

/// <summary>The settings of a member. Names and defaults are those of the flags of upstream etcd 2.3.</summary>
public sealed record EtcdConfig
{
    internal const int UsualStreams = 10_000;
    internal const int UsualPasswordCost = 10;

    public string Name { get; init; } = "default";

    /// <summary>Empty: <c>NAME.etcd</c> in the working directory.</summary>
    public string DataDirectory { get; init; } = "";

    /// <summary>Empty: <c>member/wal</c> in the data directory.</summary>
    public string WalDirectory { get; init; } = "";

    /// <summary>A <c>unix:///path</c> is a socket that only root on this machine can use.</summary>
    public ImmutableArray<Uri> ListenClientUrls { get; init; } = [new("http://localhost:2379"), new("http://localhost:4001")];

    /// <summary>Names or patterns of the bridges whose containers are served as clients.</summary>
    public ImmutableArray<string> ListenBridges { get; init; } = [];

    public ImmutableArray<Uri> ListenPeerUrls { get; init; } = [new("http://localhost:2380"), new("http://localhost:7001")];

    /// <summary>These serve only the metrics and the probes.</summary>
    public ImmutableArray<Uri> ListenMetricsUrls { get; init; } = [];

    public ImmutableArray<Uri> AdvertiseClientUrls { get; init; } = [new("http://localhost:2379"), new("http://localhost:4001")];

    public ImmutableArray<Uri> InitialAdvertisePeerUrls { get; init; } = [new("http://localhost:2380"), new("http://localhost:7001")];

    /// <summary><c>name=url,name=url</c>. Empty for a cluster with only this member.</summary>
    public string InitialCluster { get; init; } = "";

    public string InitialClusterToken { get; init; } = "etcd-cluster";

    /// <summary><c>--initial-cluster-state existing</c>: the cluster is running, and this member has been added to it.</summary>
    public bool JoinsExistingCluster { get; init; }

    /// <summary>Removes all other members from the cluster in the data directory. This member continues alone, as a new cluster.</summary>
    public bool ForcesNewCluster { get; init; }

    /// <summary>Lets <see cref="ForcesNewCluster"/> take damaged data whose last intact entry has this index. 0 accepts no loss.</summary>
    public ulong AcceptsLossAfter { get; init; }

    /// <summary>Refuses a membership change after which the running members would be no quorum.</summary>
    public bool IsReconfigurationStrict { get; init; } = true;

    /// <summary>A learner that a client of v3 adds through this member gets its vote only when a client promotes it.</summary>
    public bool KeepsLearners { get; init; }

    public int MaximumLearners { get; init; } = int.MaxValue;

    public ulong SnapshotCount { get; init; } = 10000;

    /// <summary>True without <c>--snapshot-count</c>: a large store gets its snapshots less often.</summary>
    public bool SnapshotsFollowStoreSize { get; init; } = true;

    /// <summary>The number of snapshots to keep. 0 keeps all.</summary>
    public int MaximumSnapshots { get; init; } = 5;

    /// <summary>The number of log segments to keep. 0 keeps all.</summary>
    public int MaximumWals { get; init; } = 5;

    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    /// <summary>The origins whose web pages may use the API. <c>*</c> allows any.</summary>
    public ImmutableArray<string> Cors { get; init; } = [];

    /// <summary>Additional host names that clients on the loopback interface may send in the Host header. <c>*</c> allows any.</summary>
    public ImmutableArray<string> HostWhitelist { get; init; } = [];

    /// <summary>Returns a configuration that checks the Host header of each client on the loopback interface.</summary>
    public EtcdConfig WithCheckedHosts() => this with { HostWhitelist = HostWhitelist.Add("localhost") };

    /// <summary>Only root on this machine and users with a right to them may write these keys and the keys below them.</summary>
    public ImmutableArray<string> ProtectedKeys { get; init; } = [];

    /// <summary>The number of past events that <c>waitIndex</c> can reach. Null derives it from the available memory.</summary>
    public int? EventWindow { get; init; }

    /// <summary>The largest request form, and so the largest value. The default is upstream etcd's.</summary>
    public int MaximumRequestBytes { get; init; } = 10 << 20;

    /// <summary>The largest write of the v3 API. The default is that of upstream etcd 3.</summary>
    public int MaximumV3RequestBytes { get; init; } = 1536 << 10;

    /// <summary>The most comparisons or operations in one transaction of the v3 API.</summary>
    public int MaximumTxnOperations { get; init; } = 128;

    /// <summary>The memory for the history of the v3 API. The default is a 128th of the memory, within limits.</summary>
    public long HistoryBytes { get; init; } = Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 128, 16L << 20, 128L << 20);

    /// <summary>The member switches the v3 API on as soon as nothing is in the way.</summary>
    public bool EnablesV3 { get; init; }

    /// <summary>Like <see cref="EnablesV3"/>, but only for a cluster that this member founds.</summary>
    public bool FoundsWithV3 { get; init; }

    public bool ServesV2Keys { get; init; } = true;

    public bool ServesGateway { get; init; } = true;

    public TimeSpan WatchProgressInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>For one connection. Each watch stream, waiting lock and open request of gRPC is one stream.</summary>
    public int MaximumStreams { get; init; } = UsualStreams;

    /// <summary>Null: a token lasts until its user's password changes.</summary>
    public TokenLifetime? TokenLifetime { get; init; }

    /// <summary>The cost of bcrypt for new passwords.</summary>
    public int PasswordCost { get; init; } = UsualPasswordCost;

    public int MaximumKeyBytes { get; init; } = 32 << 10;

    /// <summary>The approximate memory of the store above which writes are refused. Null derives it from the available memory.</summary>
    public long? QuotaBytes { get; init; }

    /// <summary>How often the members compare their stores. Zero disables the comparison.</summary>
    public TimeSpan CorruptionCheckInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The maximum number of simultaneous watches.</summary>
    public int MaximumWatches { get; init; } = 100_000;

    /// <summary>Used by the <c>https://</c> URLs in <see cref="ListenClientUrls"/>.</summary>
    public TlsSettings ClientTls { get; init; } = TlsSettings.None;

    public TlsSettings PeerTls { get; init; } = TlsSettings.None;

    /// <summary>A peer URL that demands a certificate also serves the client API, with the rights of root.</summary>
    public bool HasRootForPeers { get; init; }

    /// <summary>Null: every client that the peer port admits is a member.</summary>
    public IPeerRules? PeerRules { get; init; }

    /// <summary>The command that manages this member, such as <c>coreutil setup</c>, for the advice in messages. Otherwise null.</summary>
    public string? ManagingCommand { get; init; }

    /// <summary>Null: no key belongs to a unit.</summary>
    public IUnitKeyRules? UnitKeyRules { get; init; }

    /// <summary>The path of fleetd's socket, whose group are administrators. Null: nobody asks who a client on this machine is.</summary>
    public string? FleetSocket { get; init; }

    /// <summary>Runs only a discovery service. The client port answers nothing else, and there are no peers.</summary>
    public bool IsDiscoveryService { get; init; }

    /// <summary>The base URL that <c>/new</c> puts before the token. Null uses the URL of the client's request.</summary>
    public Uri? DiscoveryBaseUrl { get; init; }

    public ProxySettings Proxy { get; init; } = new();

    /// <summary>Sockets that the service manager opened. They replace the listen URLs, except <c>unix://</c> ones.</summary>
    public ImmutableArray<int> InheritedClientSockets { get; init; } = [];

    public ImmutableArray<int> InheritedPeerSockets { get; init; } = [];

    public string EffectiveDataDirectory => DataDirectory.Length > 0 ? DataDirectory : Name + ".etcd";

    internal IHeap Heap { get; init; } = ProcessHeap.Instance;
}

/// <param name="IsRenewedByUse">The time counts from the last use at this member, and not from the login.</param>
public sealed record TokenLifetime(TimeSpan Length, bool IsRenewedByUse);

/// <summary>How a proxy treats its endpoints. The defaults are upstream etcd's.</summary>
public sealed record ProxySettings
{
    /// <summary>Answers GET only.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>How long the proxy skips an endpoint after a failure.</summary>
    public TimeSpan FailureWait { get; init; } = TimeSpan.FromMilliseconds(5000);

    public TimeSpan RefreshInterval { get; init; } = TimeSpan.FromMilliseconds(30000);

    public TimeSpan DialTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    public TimeSpan WriteTimeout { get; init; } = TimeSpan.FromMilliseconds(5000);

    /// <summary>Zero means no limit, because a watch may wait for ever.</summary>
    public TimeSpan ReadTimeout { get; init; } = TimeSpan.Zero;
}

/// <summary>The server could not start. The message is one line that names the problem, the place and the remedy.</summary>
public sealed class EtcdStartException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>Why the files of the member lack what it has acknowledged, without a remedy. Null for any other cause.</summary>
    public string? Damage { get; init; }

    /// <summary>True if the member has no data, and has found no running cluster that expects a new member at its address.</summary>
    public bool HasNoPlace { get; init; }
}
