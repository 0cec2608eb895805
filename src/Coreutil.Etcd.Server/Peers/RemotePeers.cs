using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Text.Json;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.Peers;

/// <summary>The answer of a peer about its cluster.</summary>
/// <param name="IsOriginal">The peer is an upstream etcd.</param>
internal sealed record RemoteCluster(ulong ClusterId, ImmutableArray<Member> Members, bool IsOriginal);

/// <summary>Asks peers for the members of their cluster (<c>GET /members</c> on the peer port). Joining members and proxies use it.</summary>
internal sealed class RemotePeers(TlsSettings tls, TimeSpan patience) : IDisposable
{
    private readonly HttpClient _http = new(PeerHttp.CreateHandler(tls, patience)) { Timeout = patience };

    /// <summary>The first answer. If no peer answers, null and the failure of the last one.</summary>
    /// <param name="isCurrent">False for the answer of a peer that may be behind. Such an answer is returned only if no peer has a better one.</param>
    public async Task<(RemoteCluster? Cluster, string Failure)> FindAsync(IEnumerable<string> peerUrls, CancellationToken cancel, Func<RemoteCluster, bool>? isCurrent = null)
    {
        RemoteCluster? behind = null;
        string failure = "no peers are known";
        foreach (string url in peerUrls)
        {
            try
            {
                using var reply = await _http.GetAsync(new Uri($"{url.TrimEnd('/')}/members"), cancel);
                if (reply.IsSuccessStatusCode && await ReadAsync(reply, cancel) is { } cluster)
                {
                    if (isCurrent?.Invoke(cluster) != false)
                    {
                        return (cluster, "");
                    }

                    behind ??= cluster;
                }

                failure = reply.StatusCode == HttpStatusCode.ServiceUnavailable
                    ? $"{url} does not know the members yet"
                    : $"{url} answers {(int)reply.StatusCode} to /members: it is no peer of an etcd 2 cluster";
            }
            catch (Exception unreachable) when (unreachable is JsonException
                || (PeerHttp.IsFailure(unreachable) && !(unreachable is OperationCanceledException && cancel.IsCancellationRequested)))
            {
                failure = $"{url}: {(unreachable is OperationCanceledException ? "no answer in time" : unreachable.GetBaseException().Message)}";
            }
        }

        return (behind, behind is null ? failure : "");
    }

    public void Dispose() => _http.Dispose();

    private static async Task<RemoteCluster?> ReadAsync(HttpResponseMessage reply, CancellationToken cancel)
    {
        if (!reply.Headers.TryGetValues("X-Etcd-Cluster-Id", out var ids)
            || !ulong.TryParse(ids.First(), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id))
        {
            return null;
        }

        using var body = JsonDocument.Parse(await reply.Content.ReadAsByteArrayAsync(cancel));
        return body.RootElement.ValueKind == JsonValueKind.Array
            ? new RemoteCluster(id, [.. body.RootElement.EnumerateArray().Where(member => member.ValueKind == JsonValueKind.Object).Select(Read)], !reply.Headers.Contains(PeerHeaders.Wire))
            : null;
    }

    private static Member Read(JsonElement member) => new(
        JsonFields.Member(member, "id")?.GetUInt64() ?? 0, JsonFields.Text(member, "name"), Urls(member, "peerURLs"), Urls(member, "clientURLs"));

    private static ImmutableArray<string> Urls(JsonElement member, string name) => JsonFields.Texts(member, name) is { IsDefault: false } urls ? urls : [];
}
