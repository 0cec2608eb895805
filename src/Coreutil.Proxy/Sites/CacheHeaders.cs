using System.Text.RegularExpressions;
using Coreutil.Proxy.Control;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;

namespace Coreutil.Proxy.Sites;

/// <summary>Knows the headers by which browsers, CDNs and nginx decide what they keep.</summary>
internal static partial class CacheHeaders
{
    public static bool GivesLifetime(ProxyHeader header)
    {
        if (ExpiryHeader().IsMatch(header.Name))
        {
            return header.Value is not ("0" or "-1");
        }

        bool hasDirectives = header.Name.Equals(HeaderNames.CacheControl, StringComparison.OrdinalIgnoreCase)
            || SharedCacheHeader().IsMatch(header.Name);
        return hasDirectives && LifetimeDirective().IsMatch(header.Value);
    }

    /// <summary>Leaves the response to the visitor's own cache, with the lifetime that the program has given it.</summary>
    public static void MakePrivate(IHeaderDictionary headers)
    {
        foreach (string name in headers.Keys.Where(name => SharedCacheHeader().IsMatch(name)).ToArray())
        {
            headers.Remove(name);
        }

        var kept = headers.GetCommaSeparatedValues(HeaderNames.CacheControl).Where(one => !SharingDirective().IsMatch(one));
        headers.CacheControl = string.Join(", ", kept.Prepend("private"));
    }

    /// <summary>A shared cache prefers each of these to <c>Cache-Control</c>.</summary>
    [GeneratedRegex("^(.+-Cache-Control|Surrogate-Control|Edge-Control|X-Accel-Expires)$", RegexOptions.IgnoreCase)]
    private static partial Regex SharedCacheHeader();

    [GeneratedRegex("^(X-Accel-)?Expires$", RegexOptions.IgnoreCase)]
    private static partial Regex ExpiryHeader();

    [GeneratedRegex("public|immutable|=\"?0*[1-9]", RegexOptions.IgnoreCase)]
    private static partial Regex LifetimeDirective();

    [GeneratedRegex(@"^(public|private|s-maxage)\b", RegexOptions.IgnoreCase)]
    private static partial Regex SharingDirective();
}
