using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Containers;

/// <summary>Knows the rule by which the machine's firewall lets containers reach the addresses of <c>Connect=</c>.</summary>
/// <param name="root">The directory that has etc and run.</param>
public sealed class HostFirewall(string root = "/")
{
    private const string Addresses = "169.254.64.0/18";

    private bool HasUfw => Read("etc/ufw/ufw.conf").Split('\n').Contains("ENABLED=yes");

    /// <summary>True if ufw is on, and none of its rules has those addresses. A wider rule may still allow them.</summary>
    public bool LacksUfwRule => HasUfw && !Read("etc/ufw/user.rules").Contains(Addresses, StringComparison.Ordinal);

    public string Advise(string bridge)
    {
        if (HasUfw)
        {
            return $"run 'ufw allow in on {bridge} to {Addresses}'";
        }

        return Directory.Exists(Path.Combine(root, "etc/firewalld"))
            ? $"run 'firewall-cmd --permanent --add-rich-rule=\"rule family=ipv4 destination address={Addresses} accept\""
                + " && firewall-cmd --reload'"
            : $"let it accept TCP from {bridge} to {Addresses}";
    }

    private string Read(string path) => SmallFile.TryReadText(Path.Combine(root, path)) ?? "";
}
