using System.Globalization;
using Coreutil.Fleet.Containers;

namespace Coreutil.Fleetctl.Setup;

/// <summary>
/// Finds what the firewalls of the hosts keep out, with the commands that let it in. The ways between the hosts are tried, because a
/// provider may have a firewall too. The way of visitors is read from the rules, and a user may close it on purpose, so that is a note.
/// </summary>
internal sealed class FirewallRules(SetupPlan plan)
{
    public const int PeerPort = 2380;
    public const int ApiPort = 2382;

    private const int JoinPort = 2381;
    private const int FirstUnitPort = 20000;
    private const int LastUnitPort = 29999;

    /// <summary>Returns the ports of a host that another one tries. The filter of fleet may have one of the two ports of units.</summary>
    public int[] ListTrials(HostSurvey from, HostSurvey to) => [.. ListClusterPorts(from, to), FirstUnitPort, LastUnitPort];

    public IEnumerable<Finding> Examine() => plan.Hosts.SelectMany(Examine).OfType<Finding>();

    private static UfwRules UfwOf(HostSurvey host) => new(host.All("ufw"));

    private static string Names(IEnumerable<HostSurvey> hosts) => string.Join(" and ", hosts.Select(host => host.Name));

    private static bool FirewalldCloses(HostSurvey host, int port)
    {
        string? service = HostFirewall.FirewalldServiceOf(port);
        return host.Has("firewalld") && !host.All("firewalld").Any(opened =>
            opened == service || (opened.Split('/') is [var range, "tcp"] && HostFirewall.IsInRange(port, range, '-')));
    }

    private static bool IsUnitPort(string text) =>
        int.TryParse(text, CultureInfo.InvariantCulture, out int port) && port is >= FirstUnitPort and <= LastUnitPort;

    private Finding?[] Examine(HostSurvey host) =>
        [FindBlockedCluster(host), FindBlockedUnits(host), FindClosedExit(host), FindClosedIngress(host), FindClosedBridge(host)];

    private IEnumerable<int> ListClusterPorts(HostSurvey from, HostSurvey to)
    {
        if (!to.IsWorker && !plan.HasExternalEtcd)
        {
            yield return PeerPort;
        }

        if (to == plan.Order[0] && plan.Joins(from))
        {
            yield return JoinPort;
        }

        yield return ApiPort;
    }

    private HostSurvey[] FindCallers(HostSurvey host, Func<HostSurvey, bool> isBlocked) =>
        [.. plan.Addresses.Ways.Where(way => way.To == host).Select(way => way.From).Where(isBlocked)];

    /// <summary>Machines that are in the cluster already lose only some commands without the port of the API.</summary>
    private Finding? FindBlockedCluster(HostSurvey host)
    {
        string? address = plan.Addresses.Of(host);
        var callers = FindCallers(host, caller => ListClusterPorts(caller, host).Any(port => caller.IsBlockedFrom(address, port)));
        string text = $"{Names(callers)} cannot reach its TCP ports {PeerPort} to {ApiPort} at {address}: "
            + "open them in its firewall, and in that of the provider";
        bool isFault = callers.Any(caller => plan.Addresses.IsNewWay(caller, host) || caller.IsBlockedFrom(address, PeerPort));
        return callers.Length == 0 ? null : new(host, text, isFault, Admit(host, callers, PeerPort, ApiPort));
    }

    /// <summary>A cluster that has no such ports yet works without them, and so does one without an ingress.</summary>
    private Finding? FindBlockedUnits(HostSurvey host)
    {
        string? address = plan.Addresses.Of(host);
        int[] ends = [FirstUnitPort, LastUnitPort];
        var callers = FindCallers(host, caller => ends.All(port => caller.IsBlockedFrom(address, port)));
        bool breaksSite = host.All("unit-port").Any(IsUnitPort) && callers.Any(NeedsUnits);
        string text = $"{Names(callers)} cannot reach its TCP ports {FirstUnitPort} to {LastUnitPort} at {address}, "
            + "on which services listen: open them too";
        return callers.Length == 0 ? null : new(host, text, breaksSite, Admit(host, callers, FirstUnitPort, LastUnitPort));

        // A firewall may open just the ports that are in use, so a present machine tells whether it misses one.
        bool NeedsUnits(HostSurvey caller) => plan.Addresses.IsNewWay(caller, host)
            ? plan.IngressOf(caller).IsEnabled
            : caller.UnreachableInstances.Contains($"{address}:", StringComparison.Ordinal);
    }

    /// <summary>A trial cannot tell which of two firewalls has dropped it.</summary>
    private Finding? FindClosedExit(HostSurvey host)
    {
        var blocked = host.All("blocked").Select(trial => plan.WidenToNetwork(trial.Split(' ')[0])).Distinct();
        string ports = $"{PeerPort}:{ApiPort},{FirstUnitPort}:{LastUnitPort}";
        string[] commands = [.. blocked.Select(target => $"ufw allow out to {target} port {ports} proto tcp")];
        bool isSuspect = commands.Length > 0 && UfwOf(host).DeniesOutgoing;
        return isSuspect ? new(host, "its ufw denies outgoing connections", IsFault: false, commands) : null;
    }

    private Finding? FindClosedIngress(HostSurvey host)
    {
        var ingress = plan.IngressOf(host);
        int[] ports = ingress.IsEnabled ? [ingress.Ports.Http, ingress.Ports.Https] : [];
        if (Array.FindAll(ports, UfwOf(host).Closes) is [_, ..] byUfw)
        {
            string text = $"ufw keeps visitors from port {string.Join(" and ", byUfw)}";
            return new(host, text, IsFault: false, HostFirewall.UfwCommandFor(byUfw));
        }

        int[] closed = Array.FindAll(ports, port => FirewalldCloses(host, port));
        string[] commands = [.. closed.SelectMany(port => Firewalld($"--add-port={port}/tcp"))];
        return closed.Length == 0 ? null : new(host, $"firewalld keeps visitors from port {string.Join(" and ", closed)}", false, commands);
    }

    private static Finding? FindClosedBridge(HostSurvey host)
    {
        if (host.Engine is not { } engine || !UfwOf(host).LacksRuleFor(HostFirewall.Addresses))
        {
            return null;
        }

        string bridge = engine == "docker" ? "docker0" : "podman0";
        return new(host, "ufw keeps containers from the services of their Connect=", IsFault: false, HostFirewall.UfwCommandFor(bridge));
    }

    /// <summary>Returns the commands that open a range of ports, to the whole network if the callers are in it.</summary>
    private string[] Admit(HostSurvey host, HostSurvey[] callers, int first, int last)
    {
        var addresses = callers.Select(caller => plan.Addresses.Of(caller) is { } own && !caller.Addresses.Contains(own)
            ? own
            : caller.SourceTowards(plan.Addresses.Of(host)));
        string[] sources = [.. addresses.OfType<string>().Select(plan.WidenToNetwork).Distinct()];
        if (UfwOf(host).IsOn)
        {
            return [.. sources.Select(source => $"ufw allow from {source} to any port {first}:{last} proto tcp")];
        }

        return host.Has("firewalld") ? [.. sources.SelectMany(source => Firewalld(RichRule(source)))] : [];

        string RichRule(string source) =>
            $"--add-rich-rule=\"rule family={(source.Contains(':', StringComparison.Ordinal) ? "ipv6" : "ipv4")} "
            + $"source address={source} port port={first}-{last} protocol=tcp accept\"";
    }

    /// <summary>The first command takes effect at once, and the second one lasts.</summary>
    private static string[] Firewalld(string option) => [$"firewall-cmd {option}", $"firewall-cmd --permanent {option}"];
}
