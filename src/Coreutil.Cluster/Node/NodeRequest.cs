using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Node;

/// <summary>The options of a node, and the addresses, ports and sockets derived from them.</summary>
public sealed record NodeRequest
{
    /// <summary>The client port of the first etcd releases.</summary>
    private const int OldPort = 4001;

    public required string DataDirectory { get; init; }

    public required ClusterMember Member { get; init; }

    /// <summary>Additional addresses of the store. 127.0.0.1 is always included.</summary>
    public ImmutableArray<IPAddress> ListenAddresses { get; init; } = [];

    /// <summary>The cluster to join. Null: the node is alone, or already a member.</summary>
    public JoinTarget? Join { get; init; }

    /// <inheritdoc cref="MemberChoices.IsForced"/>
    public bool IsForced { get; init; }

    /// <inheritdoc cref="MemberChoices.EnablesV3"/>
    public bool EnablesV3 { get; init; }

    public PortChoices Ports { get; init; }

    public IPEndPoint? Metrics { get; init; }

    public IngressConfig Ingress { get; init; } = new();

    /// <summary>The group that may use fleetctl, or null.</summary>
    public string? Group { get; init; }

    /// <inheritdoc cref="FleetConfig.CredentialsDirectory"/>
    public string CredentialsDirectory { get; init; } = new FleetConfig().CredentialsDirectory;

    /// <summary>The cache of downloads if the node runs as root.</summary>
    public string FetchDirectory { get; init; } = new FleetConfig().FetchDirectory;

    /// <summary>The directory with confd's templates. Null: confd renders nothing.</summary>
    public string? ConfigDirectory { get; init; }

    public string Metadata { get; init; } = "";

    public bool LeavesRunning { get; init; }

    public ImmutableArray<int> ClientPorts => Member.Port == ClusterMember.DefaultPort ? [Member.Port, OldPort] : [Member.Port];

    /// <summary>The file through which confd passes its metrics to fleetd. Null if nobody reads them.</summary>
    public string? ConfdMetricsFile => Metrics is null || ConfigDirectory is null ? null : Path.Combine(DataDirectory, "confd.prom");

    public string InvitationSocket => InvitationSocketIn(DataDirectory);

    public ImmutableArray<Uri> ClientListeners => [.. ClientAddresses().SelectMany(address => ClientPorts.Select(port => UrlOf(address, port)))];

    /// <summary>The URLs that clients use for the store. 0.0.0.0 is replaced, because clients cannot connect to it.</summary>
    public ImmutableArray<Uri> AdvertisedClientUrls
    {
        get
        {
            var first = ListenAddresses.FirstOrDefault(IPAddress.Loopback);
            return [.. ClientPorts.Select(port => UrlOf(IsAny(first) ? Member.Address : first, port))];
        }
    }

    /// <summary>The socket of the store for root.</summary>
    public static Uri RootSocketIn(string dataDirectory) => new($"unix://{Path.Combine(dataDirectory, "etcd.sock")}");

    public static Uri FleetSocketIn(string dataDirectory) => new($"unix://{Path.Combine(dataDirectory, "fleet.sock")}");

    /// <exception cref="JoinException">No node has run in the directory.</exception>
    public static ClusterPlace PlaceIn(string dataDirectory) => new ClusterDirectory(dataDirectory) is { Roster: not null } files
        ? new(files, RootSocketIn(dataDirectory), FleetSocketIn(dataDirectory), "node")
        : throw new JoinException($"no node has run in {dataDirectory}: start it, or name its directory with --data-dir");

    public static bool HasRunIn(string dataDirectory) => Directory.Exists(Path.Combine(dataDirectory, "unitd"));

    public static string InvitationSocketIn(string dataDirectory) => Path.Combine(dataDirectory, "node.sock");

    /// <summary>Returns the command that makes another machine a member.</summary>
    public string CommandToJoin(JoinToken token) =>
        $"{JoinToken.Variable}={token} {CommandFor(DataDirectory)} --join {new IPEndPoint(Member.Address, Member.JoinPort)}";

    public static string CommandFor(string dataDirectory) => $"coreutil node --data-dir {Quote(dataDirectory)}";

    /// <summary>
    /// Returns the addresses to listen on. 0.0.0.0 replaces all other IPv4 addresses, because both cannot be bound. [::] replaces all addresses of both
    /// families.
    /// </summary>
    private IEnumerable<IPAddress> ClientAddresses()
    {
        IPAddress[] all = [.. ListenAddresses.Prepend(IPAddress.Loopback).Distinct()];
        return all.Contains(IPAddress.IPv6Any) ? [IPAddress.IPv6Any]
            : all.Contains(IPAddress.Any) ? all.Where(address => address.AddressFamily == AddressFamily.InterNetworkV6 || IsAny(address))
            : all;
    }

    private static bool IsAny(IPAddress address) => address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);

    private static Uri UrlOf(IPAddress address, int port) => new($"http://{new IPEndPoint(address, port)}");

    private static string Quote(string path) =>
        path.All(c => char.IsAsciiLetterOrDigit(c) || "/._-".Contains(c, StringComparison.Ordinal)) ? path : $"'{path.Replace("'", "'\\''", StringComparison.Ordinal)}'";
}
