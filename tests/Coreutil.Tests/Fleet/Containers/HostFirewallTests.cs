using Coreutil.Fleet.Containers;

namespace Coreutil.Tests.Fleet.Containers;

public sealed class HostFirewallTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("coreutil-");

    public void Dispose() => _root.Delete(recursive: true);

    [Theory]
    [InlineData("yes", "firewalld", "'ufw allow in on br0 ")]
    [InlineData("no", "firewalld", "'firewall-cmd --permanent ")]
    [InlineData("no", "nftables", "accept TCP from br0 ")]
    public void The_rule_is_for_the_firewall_in_use(string isUfwEnabled, string other, string rule)
    {
        File.WriteAllText($"{_root.CreateSubdirectory("etc/ufw").FullName}/ufw.conf", $"ENABLED={isUfwEnabled}\n");
        _root.CreateSubdirectory($"etc/{other}");

        Assert.Matches(rule, new HostFirewall(_root.FullName).Advise("br0"));
    }

    // The rules are as ufw 0.36 writes them to user.rules.
    [Theory]
    [InlineData("limit tcp 2222 0.0.0.0/0 any 0.0.0.0/0 in", true)]
    [InlineData("allow tcp 80,443 0.0.0.0/0 any 0.0.0.0/0 in", false)]
    [InlineData("allow any 70:90 0.0.0.0/0 any 0.0.0.0/0 in comment=776562", false)]
    [InlineData("allow tcp 80,443 0.0.0.0/0 any 0.0.0.0/0 Nginx%20Full - in", false)]
    [InlineData("allow_log tcp 80 0.0.0.0/0 any 192.0.2.9 in_eth0", false)]
    [InlineData("allow any any 0.0.0.0/0 any 0.0.0.0/0 in", false)]
    [InlineData("allow any any 0.0.0.0/0 any 10.0.0.0/24 in", true)]
    [InlineData("allow any any 0.0.0.0/0 any 0.0.0.0/0 in_eth1", true)]
    [InlineData("allow tcp 8080 0.0.0.0/0 any 0.0.0.0/0 in", true)]
    [InlineData("allow udp 80 0.0.0.0/0 any 0.0.0.0/0 in", true)]
    [InlineData("allow tcp 80 0.0.0.0/0 any 0.0.0.0/0 out", true)]
    [InlineData("deny tcp 80 0.0.0.0/0 any 0.0.0.0/0 in", true)]
    [InlineData("route:allow tcp 80 0.0.0.0/0 any 0.0.0.0/0 in", true)]
    public void A_port_is_closed_unless_a_rule_admits_visitors(string rule, bool isClosed)
    {
        Assert.Equal(isClosed, new UfwRules(["ENABLED=yes", $"### tuple ### {rule}"]).Closes(80));
        Assert.False(new UfwRules(["ENABLED=no", $"### tuple ### {rule}"]).Closes(80));
        Assert.False(new UfwRules(["ENABLED=yes", "DEFAULT_INPUT_POLICY=\"ACCEPT\"", $"### tuple ### {rule}"]).Closes(80));
    }
}
