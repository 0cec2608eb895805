using System.Collections.Immutable;
using System.Net;
using Coreutil.Etcd.Client;

namespace Coreutil.Fleet.Settings;

public enum UnitManagerKind
{
    /// <summary>Use systemd if it runs, else unitd inside this process.</summary>
    Auto,
    Systemd,
    Embedded,
}

/// <summary>The configuration of fleetd: first upstream fleet's options with their defaults, then coreutil's additions.</summary>
public sealed record FleetConfig
{
    public const string DefaultFile = "/etc/fleet/fleet.conf";
    public const string DefaultUnitsDirectory = "/run/fleet/units/";
    public const string DefaultSecretKeyFile = "/etc/fleet/secret.key";
    public const string DefaultListen = "unix:///var/run/fleet.sock";

    public int Verbosity { get; init; }

    public ImmutableArray<Uri> EtcdServers { get; init; } = [new("http://127.0.0.1:2379"), new("http://127.0.0.1:4001")];

    /// <summary>The socket that this machine's etcd opens for root. It is used instead of etcd's ports.</summary>
    public string? EtcdRootSocket { get; init; }

    /// <summary>If the member of <see cref="EtcdServers"/> fails, fleetd uses the other members at their peer URLs.</summary>
    public bool EtcdPeers { get; init; }

    public string? EtcdUsername { get; init; }

    public string? EtcdPassword { get; init; }

    public string? EtcdKeyFile { get; init; }

    public string? EtcdCertFile { get; init; }

    public string? EtcdCaFile { get; init; }

    /// <summary>The API of etcd that holds the registry.</summary>
    public ApiVersion EtcdApi { get; init; }

    public string EtcdKeyPrefix { get; init; } = "/_coreos.com/fleet/";

    public TimeSpan EtcdRequestTimeout { get; init; } = TimeSpan.FromSeconds(1);

    public TimeSpan EngineReconcileInterval { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Null: the address of the default route's interface.</summary>
    public string? PublicIp { get; init; }

    public ImmutableSortedDictionary<string, string> Metadata { get; init; } = ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal);

    public TimeSpan AgentTtl { get; init; } = TimeSpan.FromSeconds(30);

    public static TimeSpan DefaultDepartureTtl { get; } = TimeSpan.FromDays(30);

    /// <summary>How long the registry remembers the machines that a unit has left.</summary>
    public TimeSpan DepartureTtl { get; init; } = DefaultDepartureTtl;

    public string UnitsDirectory { get; init; } = DefaultUnitsDirectory;

    public bool SystemdUser { get; init; }

    public int TokenLimit { get; init; } = 100;

    public bool DisableEngine { get; init; }

    public bool DisableWatches { get; init; }

    /// <summary>Options that are set but no longer supported.</summary>
    public ImmutableArray<string> IgnoredOptions { get; init; } = [];

    /// <summary>The addresses of the API: <c>unix:///path</c>, <c>http://host:port</c> or <c>https://host:port</c>.</summary>
    public ImmutableArray<Uri> Listen { get; init; } = [];

    /// <summary>Listening sockets that the service manager passed on (LISTEN_FDS), with their names. They come before <see cref="Listen"/>.</summary>
    public ImmutableArray<(int Descriptor, string Name)> ListenDescriptors { get; init; } = [];

    /// <summary>The group that may use the passed unix sockets, and those of <see cref="Listen"/> that name no group.</summary>
    public string? SocketGroup { get; init; }

    /// <summary>The address where other machines reach this API. Null: the first TCP address of <see cref="Listen"/>.</summary>
    public Uri? AdvertiseApi { get; init; }

    /// <summary>The certificate for https listeners, and for requests to the fleetd of other machines.</summary>
    public string? TlsCertFile { get; init; }

    public string? TlsKeyFile { get; init; }

    /// <summary>If set, https clients need a certificate from these authorities.</summary>
    public string? TlsClientCaFile { get; init; }

    /// <summary>The address that serves only <c>/metrics</c>, for all daemons of this machine. Null: there is none.</summary>
    public IPEndPoint? MetricsListen { get; init; }

    public IngressConfig Ingress { get; init; } = new();

    /// <summary>The <c>-metrics-file</c> of this machine's confd, which <see cref="MetricsListen"/> serves too.</summary>
    public string? ConfdMetricsFile { get; init; }

    public UnitManagerKind UnitManager { get; init; }

    /// <summary>Docker's socket, <c>unix:///path</c>. fleetd reads the state of the units' containers there.</summary>
    public Uri DockerEndpoint { get; init; } = new("unix:///var/run/docker.sock");

    /// <summary>docker, podman or none, for <c>.container</c> units. Null: fleetd chooses.</summary>
    public string? ContainerEngine { get; init; }

    /// <summary>The directory for data that must survive a restart of fleetd and unitd.</summary>
    public string StateDirectory { get; init; } = "/var/lib/fleet";

    /// <summary>The file from which the key for secrets is derived. Null: <see cref="DefaultSecretKeyFile"/>, if it exists.</summary>
    public string? SecretKeyFile { get; init; }

    /// <summary>
    /// The file of <c>coreutil setup</c> that describes this machine. With it, only present machines are accepted in TLS.
    /// </summary>
    public string? RosterFile { get; init; }

    /// <summary>The directory for the plain values of secrets. It should be in memory.</summary>
    public string CredentialsDirectory { get; init; } = "/run/fleet/credentials";

    /// <summary>The cache of <c>Fetch=</c>. The users of all units must be able to reach it, so it is not in the state directory.</summary>
    public string FetchDirectory { get; init; } = "/var/cache/fleet";

    /// <summary>The size of that cache in bytes.</summary>
    public ulong FetchLimit { get; init; } = 4UL << 30;

    /// <summary>The bytes of all uploads that a member keeps.</summary>
    public ulong UploadLimit { get; init; } = 8UL << 30;

    /// <summary>The bytes that units can reserve with <c>Memory=</c>. Null: all memory of the machine.</summary>
    public ulong? Memory { get; init; }

    /// <summary>Null: read /etc/machine-id.</summary>
    public string? MachineId { get; init; }

    /// <summary>Tells this machine's secrets and containers from others on its host. Null: the machine's ID does.</summary>
    public string? LocalId { get; init; }

    /// <summary>How long units stay assigned to a vanished machine before they move.</summary>
    public TimeSpan EngineRescheduleGrace { get; init; }

    /// <summary>If true, each unit of this machine that another one could take is fenced.</summary>
    public bool Fence { get; init; }

    /// <summary>The time between the stop of a fenced unit and its kill.</summary>
    public TimeSpan FenceMargin { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>If true, a normal end leaves the units running and registered. If false, it stops them, as in upstream fleet.</summary>
    public bool LeaveRunning { get; init; }
}
