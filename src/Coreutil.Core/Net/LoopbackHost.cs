using System.Net;

namespace Coreutil.Core.Net;

/// <summary>
/// Judges the Host header of a local request. The owner of a domain can point it to 127.0.0.1, so that a browser lets that domain's page
/// read a local server (DNS rebinding, CVE-2018-1099). The page can choose its other headers, but not this one.
/// </summary>
public static class LoopbackHost
{
    private const string HostsFile = "/etc/hosts";

    /// <summary>Nobody can register a name with these ends. Clients make up names with the second one for a unix socket.</summary>
    private static readonly string[] _localEnds = [".localhost", ".sock"];

    public static bool IsLoopback(IPAddress? address) => address is not null && IPAddress.IsLoopback(address.Unmap());

    /// <summary>False for an address, for a name without a domain, and for a name that this machine has itself.</summary>
    /// <param name="host">The header without its port.</param>
    public static bool IsForeign(string host)
    {
        string name = host.TrimEnd('.');
        bool hasDomain = name.Contains('.', StringComparison.Ordinal) && !IPAddress.TryParse(name, out _);
        if (!hasDomain || _localEnds.Any(end => name.EndsWith(end, StringComparison.OrdinalIgnoreCase)))
        {
            return false;
        }

        return !ListOwnNames().Prepend(Dns.GetHostName()).Contains(name, StringComparer.OrdinalIgnoreCase);
    }

    /// <summary>The names that an administrator gave to the loopback interface.</summary>
    private static IEnumerable<string> ListOwnNames() => !File.Exists(HostsFile) ? [] : File.ReadLines(HostsFile)
        .Select(line => line.Split('#')[0].Split((char[])[' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
        .Where(words => words.Length > 1 && IPAddress.TryParse(words[0], out var address) && IPAddress.IsLoopback(address))
        .SelectMany(words => words[1..]);
}
