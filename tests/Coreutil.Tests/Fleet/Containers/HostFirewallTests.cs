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
}
