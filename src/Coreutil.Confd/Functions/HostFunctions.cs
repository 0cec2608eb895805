using System.Net;
using System.Net.Sockets;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;
using Coreutil.Core.Net;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>Functions that read the environment, files, host names and the clock.</summary>
internal static class HostFunctions
{
    public static IEnumerable<TemplateFunction> Create(HostView host) =>
    [
        DefineVariadic("getenv", [GoTypes.String, GoTypes.String], values => Variable(host, values)),
        Define("fileExists", [GoTypes.String], values => FileExists(GoText.ToUtf16(Text(values[0])))),
        Define("lookupIP", [GoTypes.String], values => Lookup(values, _ => true)),
        Define("lookupIPV4", [GoTypes.String], values => Lookup(values, address => address.Contains('.', StringComparison.Ordinal))),
        Define("lookupIPV6", [GoTypes.String], values => Lookup(values, address => address.Contains(':', StringComparison.Ordinal))),
        Define("lookupSRV", [GoTypes.String, GoTypes.String, GoTypes.String], values => LookupServices(host, values)),
        Define("lookupIfaceIPV4", [GoTypes.String], values => FirstAddressOf(Text(values[0]), AddressFamily.InterNetwork)),
        Define("lookupIfaceIPV6", [GoTypes.String], values => FirstAddressOf(Text(values[0]), AddressFamily.InterNetworkV6)),
        Define("hostname", [], _ => GoText.FromUtf16(Dns.GetHostName())),
        Define("datetime", [], _ => GoTime.At(host.Time.GetLocalNow(), host.Time.LocalTimeZone, NameOfLocalZone(host.Variable("TZ")))),
    ];

    /// <summary>Go names the local zone as TZ does, "Local" if it comes from /etc/localtime, and "UTC" if its file is missing.</summary>
    private static string NameOfLocalZone(string? variable)
    {
        const string SystemZone = "/etc/localtime";
        string name = variable is [':', .. var rest] ? rest : variable ?? SystemZone;
        if (!File.Exists(Path.Combine("/usr/share/zoneinfo", name)))
        {
            return "UTC";
        }

        return name == SystemZone ? "Local" : GoText.FromUtf16(name);
    }

    /// <summary>As in the fork, the text is empty if there is no such interface or address.</summary>
    private static string FirstAddressOf(string name, AddressFamily family)
    {
        return NetworkInterfaces.List().Where(network => network.Name == GoText.ToUtf16(name))
            .SelectMany(network => network.GetIPProperties().UnicastAddresses)
            .Where(unicast => unicast.Address.AddressFamily == family)
            .Select(unicast => AsGoWrites(unicast.Address))
            .FirstOrDefault("");
    }

    /// <summary>Reads an environment variable. The default is also used if the variable is empty.</summary>
    private static string Variable(HostView host, Value[] values)
    {
        string value = GoText.FromUtf16(host.Variable(GoText.ToUtf16(Text(values[0]))) ?? "");
        return value.Length == 0 && values.Length > 1 ? Text(values[1]) : value;
    }

    /// <summary>Tests a path like Go. Only "no such file" means false. A path through a file (ENOTDIR) counts as existing.</summary>
    private static bool FileExists(string path)
    {
        if (Path.Exists(path))
        {
            return true;
        }

        for (string? parent = Path.GetDirectoryName(path); !string.IsNullOrEmpty(parent); parent = Path.GetDirectoryName(parent))
        {
            if (Path.Exists(parent))
            {
                return File.Exists(parent);
            }
        }

        return false;
    }

    /// <summary>
    /// Looks up SRV records. As in Go, without service and protocol the name is the complete record name. As in upstream confd, a failure gives an empty list.
    /// </summary>
    private static GoSlice LookupServices(HostView host, Value[] values)
    {
        string[] words = [.. values.Select(value => GoText.ToUtf16(Text(value)))];
        string name = words[0].Length == 0 && words[1].Length == 0 ? words[2] : $"_{words[0]}._{words[1]}.{words[2]}";
        var records = host.Services?.Invoke(name.TrimEnd('.')) ?? [];
        return new GoSlice(ServiceRecord.SliceType, records.OrderBy(ServiceRecord.SortKey, StringComparer.Ordinal).Select(record => (object?)new ServiceRecord(record)));
    }

    private static GoSlice Lookup(Value[] values, Func<string, bool> isWanted) =>
        GoSlice.OfStrings([.. Addresses(GoText.ToUtf16(Text(values[0]))).Where(isWanted)]).NilIfEmpty();

    /// <summary>Looks up addresses. As in upstream confd, a failure gives an empty list.</summary>
    private static string[] Addresses(string host)
    {
        try
        {
            var addresses = IPAddress.TryParse(host, out var literal) ? IsWrittenInFull(host, literal) ? [literal] : [] : host.Length > 0 ? Dns.GetHostAddresses(host) : [];
            return [.. addresses.Select(AsGoWrites).Order(StringComparer.Ordinal)];
        }
        catch (Exception unknown) when (unknown is SocketException or ArgumentException)
        {
            return [];
        }
    }

    /// <summary>
    /// False for short forms such as 127.1, 0x7f.1 and [::1]. The framework accepts them, but Go treats them as host names, which do not exist.
    /// </summary>
    private static bool IsWrittenInFull(string text, IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetwork ? address.ToString() == text : !text.StartsWith('[');

    /// <summary>Formats an address like Go: without the zone of a link-local address, and with IPv4-mapped IPv6 addresses as IPv4.</summary>
    private static string AsGoWrites(IPAddress address) =>
        (address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : new IPAddress(address.GetAddressBytes())).ToString();
}
