using System.Net;

namespace Coreutil.Fleet.Fetching;

/// <summary>Adds curl's reading of <c>no_proxy</c> to the runtime's proxy, which knows only whole names and ".domain".</summary>
/// <param name="environment">Returns the value of a variable, or null.</param>
public sealed class DownloadProxy(IWebProxy proxy, Func<string, string?> environment) : IWebProxy
{
    private readonly string _noProxy = environment("no_proxy") is { Length: > 0 } list ? list : environment("NO_PROXY") ?? "";

    public ICredentials? Credentials
    {
        get => proxy.Credentials;
        set => proxy.Credentials = value;
    }

    public Uri? GetProxy(Uri destination) => proxy.GetProxy(destination);

    /// <summary>Leaves out loopback addresses, as Go does, because a proxy would take them for its own machine.</summary>
    public bool IsBypassed(Uri host) => host.IsLoopback || proxy.IsBypassed(host) || IsListed(host.IdnHost);

    private static bool HasAddress(string entry, IPAddress address)
    {
        if (IPNetwork.TryParse(entry, out var network))
        {
            return network.Contains(address);
        }

        return IPAddress.TryParse(entry, out var single) && single.Equals(address);
    }

    private static bool HasName(string entry, string name) =>
        $".{name.TrimEnd('.')}".EndsWith($".{entry.Trim('.')}", StringComparison.OrdinalIgnoreCase);

    private bool IsListed(string host)
    {
        if (_noProxy == "*")
        {
            return true;
        }

        string[] entries = _noProxy.Split([',', ' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        return IPAddress.TryParse(host, out var address)
            ? entries.Any(entry => HasAddress(entry, address))
            : entries.Any(entry => HasName(entry, host));
    }
}
