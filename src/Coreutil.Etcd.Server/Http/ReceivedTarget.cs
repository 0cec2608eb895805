using System.Text;

namespace Coreutil.Etcd.Server.Http;

/// <summary>The target of the request line. The path is decoded once, and the query is as the client sent it.</summary>
internal sealed record ReceivedTarget(string Path, ReadOnlyMemory<byte> Query, string QueryWithMark)
{
    /// <summary>Null if the path contains an invalid escape.</summary>
    public static ReceivedTarget? Of(string raw)
    {
        string target = PathAndQuery(raw);
        int mark = target.IndexOf('?', StringComparison.Ordinal);
        string escapedPath = mark < 0 ? target : target[..mark];
        string query = mark < 0 ? "" : target[mark..];
        if (!escapedPath.Contains('%', StringComparison.Ordinal))
        {
            return new ReceivedTarget(escapedPath, Encoding.UTF8.GetBytes(query.Length > 0 ? query[1..] : ""), query);
        }

        return GoUrl.TryUnescape(Encoding.UTF8.GetBytes(escapedPath), plusIsSpace: false, out var path, out _)
            ? new ReceivedTarget(path.ToString(), Encoding.UTF8.GetBytes(query.Length > 0 ? query[1..] : ""), query)
            : null;
    }

    /// <summary>Removes scheme and authority from a target in the absolute form that proxies use.</summary>
    public static string PathAndQuery(string raw)
    {
        int scheme = raw.StartsWith('/') ? -1 : raw.IndexOf("://", StringComparison.Ordinal);
        int slash = scheme < 0 ? 0 : raw.IndexOf('/', scheme + 3);
        return slash < 0 ? "" : raw[slash..];
    }
}
