using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Containers;

namespace Coreutil.Fleet.Firewall;

/// <summary>
/// The table of nftables for <c>--private-ports</c>. Its <c>accept</c> ends only its own chain, so a firewall still has its say.
/// It judges each packet, so a host that loses its right also loses its open connections.
/// </summary>
internal sealed record FilterTable(string Name)
{
    // An engine creates its first bridge only with the first container.
    private static readonly string[] _usualBridges = ["docker0", "podman0", "cni-podman0"];

    /// <summary>A table with each kind of rule.</summary>
    public static FilterTable Trial { get; } = new("coreutil_trial") { Bridges = _usualBridges };

    public IPNetwork[] Sources { get; init; } = [];

    public string[] Bridges { get; init; } = [];

    public UnitPort[] Ports { get; init; } = [];

    public SeenPort[] Seen { get; init; } = [];

    /// <summary>The ports of the machine that stay open, whatever a unit says.</summary>
    public int[] Public { get; init; } = [];

    /// <summary>The first line keeps the second from failing.</summary>
    public static string RemovalOf(string name) => $"table inet {name}\ndelete table inet {name}\n";

    /// <summary>Returns the script that replaces the table at once.</summary>
    public string ToScript()
    {
        // A rule with "ct" makes the kernel track all connections, which costs time. Container engines have switched that on anyway.
        bool hasContainers = Bridges.Length > 0 || Ports.Any(port => port.Inner is not null);
        var closed = Ports.Select(port => port.Outer).OfType<int>().Except(Public).Concat(SeenIn(family: null));

        // The priority -150 lies after the tracking (-200), and before the engines' translation (-100).
        return $$"""
            {{RemovalOf(Name)}}table inet {{Name}} {
              {{PortSet("ports", closed)}}
              {{SourceSet("sources4", "ipv4_addr", AddressFamily.InterNetwork)}}
              {{SourceSet("sources6", "ipv6_addr", AddressFamily.InterNetworkV6)}}
              {{Set("bridges", "ifname", _usualBridges.Union(Bridges).Select(bridge => $"\"{bridge}\""))}}
              chain callers {
                ip saddr @sources4 accept
                ip6 saddr @sources6 accept
                iifname @bridges accept
                {{(hasContainers ? "ct direction reply accept" : "")}}
                fib daddr type local drop
              }
              chain arriving {
                type filter hook prerouting priority -150
                iif lo accept
                tcp dport @ports goto callers
                {{FamilyRule("ipv4")}}
                {{FamilyRule("ipv6")}}
              }
            {{(hasContainers ? ContainerRules() : "")}}
            }

            """;
    }

    private static string Set(string name, string type, IEnumerable<string> elements)
    {
        string list = string.Join(", ", elements);
        return list.Length == 0 ? $"set {name} {{ type {type}; }}" : $"set {name} {{ type {type}; elements = {{ {list} }}; }}";
    }

    private static string PortSet(string name, IEnumerable<int> ports) =>
        Set(name, "inet_service", ports.Distinct().Order().Select(port => $"{port}"));

    private IEnumerable<int> SeenIn(string? family) => Seen.Where(seen => seen.Family == family).Select(seen => seen.Port).Except(Public);

    private string FamilyRule(string family)
    {
        string ports = string.Join(", ", SeenIn(family));
        return ports.Length == 0 ? "" : $"meta nfproto {family} tcp dport {{ {ports} }} goto callers";
    }

    private string SourceSet(string name, string type, AddressFamily family)
    {
        var networks = Sources.Where(network => network.BaseAddress.AddressFamily == family);
        return Set(name, $"{type}; flags interval; auto-merge", networks.Distinct().Select(network => $"{network}"));
    }

    /// <summary>
    /// Closes two ways past the machine's port: a neighbour's route to the container's own address, and a port that the engine chooses
    /// from the ephemeral ones at each start.
    /// </summary>
    private string ContainerRules() => $$"""
          {{PortSet("inner_ports", Ports.Select(port => port.Inner).OfType<int>())}}
          {{PortSet("behind_random_ports", Ports.Where(port => port.Outer is null).Select(port => port.Inner).OfType<int>())}}
          {{PortSet("public_ports", Public)}}
          chain to_container {
            ct direction reply accept
            jump callers
            ct status & dnat == 0 drop
            meta l4proto tcp ct original proto-dst @public_ports accept
            tcp dport @behind_random_ports ct original proto-dst 32768-65535 drop
          }
          chain forwarded {
            type filter hook forward priority -150
            tcp dport @inner_ports oifname @bridges goto to_container
          }
        """;
}
