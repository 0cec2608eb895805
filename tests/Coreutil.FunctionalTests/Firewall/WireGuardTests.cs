using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Firewall;

/// <summary>docs/guides/wireguard.md. The hosts' own network stands for the internet.</summary>
public sealed class WireGuardTests
{
    private const string Visit = "curl -sf -m 5 -H 'Host: www.example.com' 203.0.113.1/status | grep n2";

    [Fact]
    [Lengthy]
    public async Task The_guide_leaves_nothing_but_the_tunnel_between_the_machines_also_after_a_boot()
    {
        await using var network = await HostNetwork.StartAsync("203.0.113.254", NspawnHost.NetworkRoot);
        var hosts = await Task.WhenAll(BootAsync(network, 1), BootAsync(network, 2));
        await hosts[0].ShellAsync("""
            nft 'table inet wire {
              counter plain { }; counter tunnel { }
              chain seen {
                type filter hook prerouting priority -300; iifname != host0 accept; ip saddr 203.0.113.254 accept
                udp dport 51820 counter name tunnel; meta l4proto tcp counter name plain
              }
            }'
            """);
        using var reader = new Reader(network);
        await reader.FollowAsync("docs/guides/wireguard.md", "Make the keys");
        foreach (var (host, other) in hosts.Zip(Enumerable.Reverse(hosts)))
        {
            await File.WriteAllTextAsync(host.Inside("/etc/wireguard/wg0.conf"), await ConfigOfAsync(isFirst: host == hosts[0], other));
        }

        await reader.FollowAsync("docs/guides/wireguard.md", "Start the tunnel", "Form the cluster");

        await network.ShellAsync(Visit);
        await hosts[1].ShellAsync("curl -sf 203.0.113.2:8080/status");
        await network.ShellAsync("curl -s --connect-timeout 1 203.0.113.2:8080 && exit 1; test $? = 28");
        Assert.Matches("(?s)plain {\\s+packets 0 .*tunnel {\\s+packets [1-9]", await hosts[0].ShellAsync("nft list counters"));

        await Task.WhenAll(hosts.Select(host => host.RestartAsync()));
        await hosts[0].UntilAsync(Visit);
        await hosts[0].ShellAsync("test $(systemctl show --value -p NRestarts etcd)$(systemctl show --value -p NRestarts fleet) = 00");
    }

    private static async Task<NspawnHost> BootAsync(HostNetwork network, int number)
    {
        var host = await network.BootAsync(number, binds: [.. HostNetwork.Installed]);
        await host.ShellAsync("coreutil --install /usr/bin");
        return host;
    }

    /// <summary>The guide shows the file of n1. That of n2 has the ends of the addresses swapped.</summary>
    private static async Task<string> ConfigOfAsync(bool isFirst, NspawnHost other)
    {
        var lines = Page.CodeLines(Page.Read("docs/guides/wireguard.md")).Where(line => line.Language == "ini").Select(line => line.Text);
        string text = string.Join('\n', lines.Select(line => isFirst ? line : Swap(line)));
        return text.Replace("PUBLIC_KEY_OF_N2", await other.ShellAsync("wg pubkey </etc/wireguard/key"), StringComparison.Ordinal) + "\n";

        static string Swap(string line) => line.StartsWith("Address", StringComparison.Ordinal)
            ? line.Replace(".1/", ".2/", StringComparison.Ordinal)
            : line.Replace(".2", ".1", StringComparison.Ordinal);
    }
}
