using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Coreutil.Core.Net;
using Coreutil.Core.Releases;

namespace Coreutil.Fleetctl.Setup;

/// <summary>What the functions of host-steps.sh have found on one host.</summary>
/// <param name="isWorker">The role that the command line gives it.</param>
internal sealed partial class HostSurvey(RemoteHost host, bool isWorker, string[] lines)
{
    private static readonly string[] _bridgesOfEngines = ["docker", "podman", "cni", "br-", "virbr", "lxc", "lxd"];

    private readonly List<string> _lines = [.. lines];

    public RemoteHost Host => host;

    public string Name => host.Name;

    public bool IsWorker => isWorker;

    public string MachineId => First("id");

    /// <summary>As <c>uname -m</c> names it.</summary>
    public string Processor => First("processor");

    /// <summary>The checksum of its cluster's CA, or empty.</summary>
    public string ClusterId => First("cluster");

    /// <summary>A join has written only some of its files.</summary>
    public bool IsJoining => First("stage") == "Joining";

    public bool HasLeftCluster => First("stage") is "Left" or "Removed";

    public bool IsInCluster => ClusterId.Length > 0 && !IsJoining;

    /// <summary>It is in a cluster, and the command line names it as a member.</summary>
    public bool IsPresentMember => IsInCluster && !isWorker;

    /// <summary>It has answered with the machines of its cluster, so its etcd works.</summary>
    public bool ReadsCluster => Machines.Any();

    /// <summary>Only a member has the private key of the cluster's CA.</summary>
    public bool HasCaKey => Has("ca-key");

    public bool HasSystemd => Has("systemd");

    public bool HasEtcdData => Has("etcd-data");

    public bool HasExternalEtcd => Has("external-etcd");

    /// <summary>Null if it has no coreutil.</summary>
    public Version? Version => Version.TryParse(First("version"), out var version) ? version : null;

    /// <summary>The checksum of the archive from which <c>fleetctl setup</c> has installed its program, or empty.</summary>
    public string InstalledArchive => First("archive");

    /// <summary>What keeps it from going back to an earlier release.</summary>
    public IEnumerable<string> DowngradeObstacles => All("obstacle");

    /// <summary>The addresses and ports of the instances that it needs and cannot reach, as one text.</summary>
    public string UnreachableInstances => First("unreachable");

    /// <summary>The present value of fleetd's setting <c>ingress</c>.</summary>
    public string IngressSetting => All("FLEET_INGRESS").LastOrDefault("false");

    /// <summary>The present value of fleetd's setting <c>ingress_ports</c>.</summary>
    public string IngressPortsSetting => All("FLEET_INGRESS_PORTS").LastOrDefault("80,443");

    public IEnumerable<string> Addresses => All("address");

    /// <summary>The address by which its cluster knows it, or null.</summary>
    public string? OwnAddress => IsInCluster && First("own") is { Length: > 0 } address ? address : null;

    /// <summary>The rows of <c>coreutil setup list</c>. There are none while the host cannot read its cluster.</summary>
    public IEnumerable<(string Id, string Address, string State)> Machines => All("machine")
        .Select(row => row.Split(['\t', ' '], StringSplitOptions.RemoveEmptyEntries))
        .Select(cells => (Id: cells[0].TrimEnd('.'), Address: cells[1], State: cells[^2]))
        .Where(machine => machine.State != "removed");

    /// <summary>The release of each machine of its cluster whose fleetd runs, with its address as the name.</summary>
    public IEnumerable<RunningRelease> RunningReleases =>
        All("running").Select(line => line.Split(' ')).Select(words => new RunningRelease(words[0], words[1]));

    /// <summary>The private networks in which it has an address, without those of its default route and of containers.</summary>
    public IEnumerable<IPNetwork> PrivateNetworks
    {
        get
        {
            var routes = All("route").Select(line => (Target: line.Split(' ')[0], Device: Device().Match(line).Groups[1].Value)).ToList();
            var outward = routes.Where(route => route.Target == "default").Select(route => route.Device);
            var inward = routes.Where(route => !outward.Contains(route.Device) && !_bridgesOfEngines.Any(route.Device.StartsWith));
            return inward.Select(route => IPNetwork.TryParse(route.Target, out var network) ? network : (IPNetwork?)null)
                .OfType<IPNetwork>()
                .Where(network => AddressIn(network) is { } address && !PublicAddress.Is(address));
        }
    }

    /// <summary>The program of the container engine that it has, or that a new host is advised to install.</summary>
    public string? Engine
    {
        get
        {
            string advised = Has("apt-get") ? "docker" : "podman";
            return Array.Find(["docker", "podman"], Has) ?? (IsInCluster ? null : advised);
        }
    }

    /// <summary>Returns the values of the lines that begin with this name and an equals sign.</summary>
    public IEnumerable<string> All(string fact) =>
        _lines.Where(line => line.StartsWith($"{fact}=", StringComparison.Ordinal)).Select(line => line[(fact.Length + 1)..]);

    public bool Has(string thing) => All("has").Contains(thing);

    public bool HasId(string beginning) => MachineId.StartsWith(beginning, StringComparison.Ordinal);

    /// <summary>Adds the facts that one more function prints.</summary>
    public async Task AskAsync(string[] call, CancellationToken cancel) => _lines.AddRange(await host.CallAsync(call, cancel));

    public string? AddressIn(IPNetwork network) =>
        Addresses.FirstOrDefault(one => IPAddress.TryParse(one, out var ip) && network.Contains(ip));

    /// <summary>Returns the address from which it calls another one, or null if that is unknown.</summary>
    public string? SourceTowards(string? address) =>
        All("source").Select(line => line.Split(' ')).FirstOrDefault(words => words[0] == address)?[^1];

    public bool IsBlockedFrom(string? address, int port) =>
        All("blocked").Contains(string.Create(CultureInfo.InvariantCulture, $"{address} {port}"));

    /// <summary>Returns the name of the program that listens on the port, unless that is coreutil.</summary>
    public string? FindListener(int port, IPAddress address)
    {
        bool wantsAll = address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);
        foreach (var listener in All("listener").Select(line => Listener().Match(line)))
        {
            string bound = listener.Groups["address"].Value;
            bool overlaps = wantsAll || bound is "*" or "0.0.0.0" or "::" || bound == $"{address}";
            string program = listener.Groups["program"] is { Success: true } name ? name.Value : "a program";
            if (listener.Groups["port"].Value == $"{port}" && overlaps && program != "coreutil")
            {
                return program;
            }
        }

        return null;
    }

    private string First(string fact) => All(fact).FirstOrDefault("");

    [GeneratedRegex(@" dev (\S+)")]
    private static partial Regex Device();

    /// <summary>A line of <c>ss -Hltnp</c>.</summary>
    [GeneratedRegex(@"^\S+\s+\d+\s+\d+\s+\[?(?<address>[^\s\]%]+)\S*:(?<port>\d+)\s(.*?\(\(""(?<program>[^""]+))?")]
    private static partial Regex Listener();
}
