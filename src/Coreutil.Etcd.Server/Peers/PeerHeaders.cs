using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Peers;

/// <summary>The headers and paths of the requests between members.</summary>
internal static class PeerHeaders
{
    public const string Cluster = "X-Etcd-Cluster-Id";
    public const string From = "X-Server-From";
    public const string To = "X-Raft-To";
    public const string Wire = "X-Coreutil-Wire";

    /// <summary>The sender's clock in UTC ticks.</summary>
    public const string Time = "X-Coreutil-Time";

    /// <summary>The keys of --protected-keys. Each member uses its own list, so all members must have the same.</summary>
    public const string ProtectedKeys = "X-Coreutil-Protected-Keys";

    /// <summary>The sender's own peer URLs, with commas, for a member whose log does not have them yet.</summary>
    public const string PeerUrls = "X-Coreutil-Peer-Urls";

    /// <summary>The <see cref="TermHistory"/> of a snapshot.</summary>
    public const string Terms = "X-Coreutil-Terms";

    public const string StreamPath = "/coreutil/stream/";
    public const string SnapshotPath = "/coreutil/snapshot";
    public const string LeaderPath = "/coreutil/leader/";
    public const string HealthPath = "/coreutil/health";
    public const string CaughtUpPath = "/coreutil/caught-up";

    /// <summary>
    /// The path before the index of a mark. Its number is the snapshot format from which all releases compute the same checksum of the same
    /// store. Format 3 does not change that, because no member with an earlier release has such a store.
    /// </summary>
    public const string ChecksumPath = "/coreutil/checksum/2/";

    public static string WireText { get; } = MessageCodec.WireVersion.ToString(CultureInfo.InvariantCulture);

    public static string TextOf(ImmutableArray<string> protectedKeys) => string.Join(',', protectedKeys.Order(StringComparer.Ordinal).Select(Uri.EscapeDataString)).Replace("%2F", "/", StringComparison.Ordinal);

    /// <summary>
    /// True for an answer in the early form of wire version 1, which lacks the header of the protected keys. Its sender has other frames,
    /// and would acknowledge commands that it cannot read.
    /// </summary>
    public static bool HasOtherFrames(HttpResponseMessage reply) =>
        reply.Headers.Contains(Wire) && !reply.Headers.Contains(ProtectedKeys);

    public static ulong? ParseId(string? text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) ? id : null;

    public static HttpRequestMessage Request(HttpMethod method, string url, ulong cluster, NodeId from, NodeId to)
    {
        var request = new HttpRequestMessage(method, new Uri(url)) { Version = new Version(1, 1) };
        request.Headers.Add(Cluster, new NodeId(cluster).ToString());
        request.Headers.Add(From, from.ToString());
        request.Headers.Add(To, to.ToString());
        request.Headers.Add(Wire, WireText);
        return request;
    }
}
