using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Firewall;

/// <summary>Finds the ports of sshd, because a unit that names one by mistake must not lock the operator out.</summary>
internal static partial class SshPorts
{
    private const int Usual = 22;

    public static int[] Read(string config = "/etc/ssh/sshd_config")
    {
        string[] further = Directory.Exists($"{config}.d") ? Directory.GetFiles($"{config}.d", "*.conf", new EnumerationOptions()) : [];
        var lines = further.Append(config).SelectMany(file => PortLine().Matches(SmallFile.TryReadText(file) ?? ""));
        var ports = lines.Select(line => int.Parse(line.Groups["port"].Value, CultureInfo.InvariantCulture));
        return [Usual, .. ports.Where(port => port <= ushort.MaxValue)];
    }

    [GeneratedRegex(@"^\s*(Port[\s=]+|ListenAddress[\s=]+(\[\S+\]|[^\s:]+):)(?<port>[0-9]{1,5})(?!\S)",
        RegexOptions.Multiline | RegexOptions.IgnoreCase)]
    private static partial Regex PortLine();
}
