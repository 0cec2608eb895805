using System.Text.RegularExpressions;

namespace Coreutil.Core.Net;

/// <summary>
/// Makes URLs that keep their escapes, because a signature may cover them, and <see cref="Uri"/> would send %7E as a tilde. Each escape
/// is escaped once more while <see cref="Uri"/> resolves the path and escapes what a request must not contain.
/// </summary>
internal static partial class ExactUrl
{
    public static Uri Of(Uri url) => Restore(new Uri(Protect(url)));

    /// <summary>Returns null unless the location leads to http or https.</summary>
    public static Uri? Resolve(Uri url, Uri location) =>
        Uri.TryCreate(new Uri(Protect(url)), Protect(location), out var next) && next.Scheme is "http" or "https" ? Restore(next) : null;

    private static string Protect(Uri url) => ServerOrEscape().Replace(url.OriginalString, part => part.Value == "%" ? "%25" : part.Value);

    private static Uri Restore(Uri url)
    {
        // Only IdnHost has the zone of an IPv6 address.
        string host = url.HostNameType == UriHostNameType.IPv6 ? $"[{url.IdnHost}]" : url.Host;
        string target = ProtectedEscape().Replace(url.PathAndQuery, "%");
        return RequestTarget.ToUri($"{url.Scheme}://{host}:{url.Port}", target);
    }

    [GeneratedRegex(@"\A(\w+:)?//[^/?#]*|%(?=[0-9a-fA-F]{2})")]
    private static partial Regex ServerOrEscape();

    [GeneratedRegex("%25(?=[0-9a-fA-F]{2})")]
    private static partial Regex ProtectedEscape();
}
