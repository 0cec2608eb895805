using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client;

/// <summary>The members in the v2 API.</summary>
public sealed class MembersApi(EtcdHttpClient http) : IMembersApi
{
    private const string Path = "/v2/members";

    public Task<ImmutableArray<Member>> ListAsync(CancellationToken cancel) => ListAsync(Path, cancel);

    /// <summary>The members that count for the quorum. Upstream etcd does not have this request.</summary>
    public Task<ImmutableArray<Member>> ListVotersAsync(CancellationToken cancel) => ListAsync(Path + "/voters", cancel);

    /// <summary>The ID of the member that answers.</summary>
    public async Task<string> IdentifyAsync(CancellationToken cancel)
    {
        using var self = await http.SendJsonAsync(new(HttpMethod.Get, "/v2/stats/self"), cancel);
        return Read(self.RootElement).IdText;
    }

    public async Task<Member> LeaderAsync(CancellationToken cancel)
    {
        using var leader = await http.SendJsonAsync(new(HttpMethod.Get, Path + "/leader"), cancel);
        return Read(leader.RootElement);
    }

    public async Task<Member> AddAsync(ImmutableArray<string> peerUrls, CancellationToken cancel)
    {
        using var added = await http.SendJsonAsync(new(HttpMethod.Post, Path) { Json = PeerUrls(peerUrls) }, cancel, status => status != HttpStatusCode.Conflict);
        return Read(added.RootElement);
    }

    public async Task RemoveAsync(string id, CancellationToken cancel)
    {
        using var removed = await http.SendJsonAsync(new(HttpMethod.Delete, $"{Path}/{id}"), cancel);
    }

    public async Task UpdateAsync(string id, ImmutableArray<string> peerUrls, CancellationToken cancel)
    {
        using var updated = await http.SendJsonAsync(new(HttpMethod.Put, $"{Path}/{id}") { Json = PeerUrls(peerUrls) }, cancel, status => status is not (HttpStatusCode.NotFound or HttpStatusCode.Conflict));
    }

    public async Task MoveLeaderAsync(string id, CancellationToken cancel)
    {
        using var moved = await http.SendJsonAsync(new(HttpMethod.Put, $"{Path}/leader/{id}"), cancel);
    }

    /// <summary>Switches the v3 API on for all members. Only coreutil's etcd has this request.</summary>
    public async Task EnableV3Async(CancellationToken cancel)
    {
        try
        {
            using var enabled = await http.SendJsonAsync(new(HttpMethod.Put, "/v2/apis/v3") { IsRefusalFinal = true }, cancel);
        }
        catch (EtcdApiException unknown) when (unknown.Status == HttpStatusCode.NotFound)
        {
            throw new EtcdApiException("this member has no switch for v3: it is upstream etcd, or needs an upgrade", (int)unknown.Status);
        }
    }

    /// <summary>The client URLs of a cluster of etcd 0.4, which answers in plain text. Null if the server refuses.</summary>
    public async Task<ImmutableArray<string>?> MachinesAsync(CancellationToken cancel)
    {
        var reply = await http.SendAsync(new(HttpMethod.Get, "/v2/machines"), cancel);
        return reply.IsSuccess ? [.. Encoding.UTF8.GetString(reply.Body).Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)] : null;
    }

    private async Task<ImmutableArray<Member>> ListAsync(string path, CancellationToken cancel)
    {
        using var list = await http.SendJsonAsync(new(HttpMethod.Get, path), cancel, _ => true);
        return list.RootElement.TryGetProperty("members"u8, out var members) && members.ValueKind == JsonValueKind.Array
            ? [.. members.EnumerateArray().Where(member => member.ValueKind == JsonValueKind.Object).Select(Read)]
            : [];
    }

    private static Member Read(JsonElement member) =>
        new(IdOf(EtcdJson.Text(member, "id"u8)), EtcdJson.Text(member, "name"u8), member.Texts("peerURLs"), member.Texts("clientURLs"));

    private static ulong IdOf(string hex) =>
        ulong.TryParse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) ? id : throw new JsonException("a member without an ID");

    private static string PeerUrls(ImmutableArray<string> urls) => EtcdJson.FormatObject(writer =>
    {
        writer.WriteStrings("peerURLs", urls);
    });
}
