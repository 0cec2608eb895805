using System.Collections.Frozen;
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
            .ToFrozenSet(StringComparer.OrdinalIgnoreCase);
    }

    /// <summary>Why the request is refused, or null.</summary>
    public string? Refuse(HttpContext context, bool isWrite)
    {
        var request = context.Request;
        if (ChecksHostOf(request) && LoopbackHost.IsLoopback(context.Connection.LocalIpAddress) && !IsKnown(request.Host.Host))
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

    /// <summary>
    /// A page reads its own host without an Origin, so only a check of each caller stops that. It holds once the member has a list of
    /// names, as in upstream etcd 3. Without one, a proxy on this machine may pass on any name.
    /// </summary>
    private bool ChecksHostOf(HttpRequest request) =>
        request.Headers.Origin.Count > 0 || (!_config.HostWhitelist.IsEmpty && !request.IsHttps);

    private bool IsKnown(string host) => _hosts.Contains(host.TrimEnd('.')) || _hosts.Contains(Any) || !LoopbackHost.IsForeign(host);

    /// <summary>Only browsers send these headers. An image or a script of a page has no Origin.</summary>
    private bool IsFromForeignPage(HttpRequest request)
    {
        string origin = request.Headers.Origin.ToString();
        return origin.Length == 0
            ? request.Headers["Sec-Fetch-Site"] == "cross-site"
            : origin != $"{request.Scheme}://{request.Host}" && !_config.Cors.Contains(Any) && !_config.Cors.Contains(origin);
    }
}
