using System.Globalization;
using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Containers;

/// <summary>Knows the rules that the machine's firewall needs for visitors, and for containers that use <c>Connect=</c>.</summary>
/// <param name="root">The directory that has etc and run.</param>
public sealed class HostFirewall(string root = "/")
{
    /// <summary>The addresses at which containers reach their <c>Connect=</c>.</summary>
    public const string Addresses = "169.254.64.0/18";

    private static readonly string[] _filesOfUfw = ["etc/ufw/ufw.conf", "etc/default/ufw", "etc/ufw/user.rules", "etc/ufw/user6.rules"];

    public UfwRules Ufw => new(_filesOfUfw.SelectMany(path => (SmallFile.TryReadText(Path.Combine(root, path)) ?? "").Split('\n')));

    public static string UfwCommandFor(string bridge) => $"ufw allow in on {bridge} to {Addresses}";

    public static string UfwCommandFor(IEnumerable<int> ports) => $"ufw allow {string.Join(',', ports)}/tcp";

    /// <summary>Returns a command that changes firewalld now and after a restart.</summary>
    public static string FirewalldCommandFor(string option) => $"firewall-cmd --permanent {option} && firewall-cmd --reload";

    /// <summary>Returns the service of firewalld that opens a port of the ingress too, or null.</summary>
    public static string? FirewalldServiceOf(int port) => port switch { 80 => "http", 443 => "https", _ => null };

    /// <param name="range">One port, or two with the separator between them.</param>
    public static bool IsInRange(int port, string range, char separator)
    {
        int[] ends = [.. range.Split(separator).Select(end => int.TryParse(end, CultureInfo.InvariantCulture, out int one) ? one : -1)];
        return ends[0] >= 0 && ends[0] <= port && port <= ends[^1];
    }

    public string Advise(string bridge)
    {
        if (Ufw.IsOn)
        {
            return $"run '{UfwCommandFor(bridge)}'";
        }

        string rule = $"--add-rich-rule=\"rule family=ipv4 destination address={Addresses} accept\"";
        return Directory.Exists(Path.Combine(root, "etc/firewalld"))
            ? $"run '{FirewalldCommandFor(rule)}'"
            : $"let it accept TCP from {bridge} to {Addresses}";
    }
}
