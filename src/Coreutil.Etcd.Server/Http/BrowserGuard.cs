using System.Collections.Frozen;
using System.Net;
using Coreutil.Core.Net;
using Coreutil.Etcd.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Http;

/// <summary>
/// Prevents web pages from using the store through the browser of an authorised user. A page of another origin may not write unless --cors allows its origin
/// (CVE-2018-1098). On the loopback interface, foreign host names are refused, because their owner can point them here (DNS rebinding, CVE-2018-1099).
/// </summary>
internal sealed class BrowserGuard
{
    private const string Any = "*";
    private readonly EtcdConfig _config;
    private readonly FrozenSet<string> _hosts;

    public BrowserGuard(EtcdConfig config)
    {
        _config = config;
        _hosts = config.HostWhitelist.Concat(config.ListenClientUrls.Concat(config.AdvertiseClientUrls).Select(url => url.Host))
            .Concat(NamesOfLoopback()).Append("localhost").Append(Dns.GetHostName())
            .ToFrozenSet(StringComparer.OrdinalIgnoreCase);
    }

    /// <summary>Why the request is refused, or null.</summary>
    public string? Refuse(HttpContext context, bool isWrite)
    {
        var request = context.Request;
        if (IsBrowser(request) && IsLoopback(context.Connection.LocalIpAddress) && !IsKnown(request.Host.Host.TrimEnd('.')))
        {
            return $"the host name {request.Host.Host} does not belong to this machine: use an IP address or localhost, or start etcd with --host-whitelist {request.Host.Host}";
        }

        return isWrite && IsFromForeignPage(request)
            ? $"a web page of {request.Headers.Origin} may not write here: start etcd with --cors to allow its origin"
            : null;
    }

    /// <summary>Allows pages from the origins of --cors to read the answer.</summary>
    public void AllowOrigin(HttpContext context)
    {
        var allowed = _config.Cors;
        if (allowed.IsEmpty)
        {
            return;
        }

        string origin = context.Request.Headers.Origin.ToString();
        if (!allowed.Contains(Any) && !allowed.Contains(origin))
        {
            return;
        }

        var headers = context.Response.Headers;
        headers.AccessControlAllowOrigin = allowed.Contains(Any) ? Any : origin;
        headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
        headers.AccessControlAllowHeaders = "accept, content-type, authorization";
    }

    /// <summary>Only browsers need the check of the host name, because a web page can make them send requests.</summary>
    private static bool IsBrowser(HttpRequest request) =>
        request.Headers.UserAgent.ToString().Contains("Mozilla/", StringComparison.Ordinal) || request.Headers.Origin.Count > 0;

    private static bool IsLoopback(IPAddress? address) => address is not null && IPAddress.IsLoopback(address.Unmap());

    private bool IsKnown(string host) =>
        host.Length == 0 || _hosts.Contains(host) || _hosts.Contains(Any) || host.EndsWith(".localhost", StringComparison.OrdinalIgnoreCase) || IPAddress.TryParse(host, out _);

    /// <summary>Only browsers send these headers. An image or a script of a page has no Origin.</summary>
    private bool IsFromForeignPage(HttpRequest request)
    {
        string origin = request.Headers.Origin.ToString();
        return origin.Length == 0
            ? request.Headers["Sec-Fetch-Site"] == "cross-site"
            : origin != $"{request.Scheme}://{request.Host}" && !_config.Cors.Contains(Any) && !_config.Cors.Contains(origin);
    }

    /// <summary>The names in /etc/hosts that an administrator gave to the loopback interface.</summary>
    private static IEnumerable<string> NamesOfLoopback()
    {
        const string Hosts = "/etc/hosts";
        return !File.Exists(Hosts) ? [] : File.ReadAllLines(Hosts)
            .Select(line => line.Split('#')[0].Split((char[])[' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(words => words.Length > 1 && IPAddress.TryParse(words[0], out var address) && IPAddress.IsLoopback(address))
            .SelectMany(words => words[1..]);
    }
}
