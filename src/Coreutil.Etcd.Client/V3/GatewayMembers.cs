using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.V3;

/// <summary>The members of a cluster of etcd 3.</summary>
public sealed class GatewayMembers(EtcdHttpClient http) : IMembersApi
{
    private readonly Gateway _gateway = new(http);

    public async Task<ImmutableArray<Member>> ListAsync(CancellationToken cancel)
    {
        using var answer = await _gateway.SendAsync("/v3/cluster/member/list", _ => { }, cancel);
        return Gateway.Understand(answer.RootElement, list => GatewayJson.Elements(list, "members").Select(Read).ToImmutableArray());
    }

    public async Task<Member> LeaderAsync(CancellationToken cancel)
    {
        ulong leader = await LeaderIdAsync(cancel);
        return (await ListAsync(cancel)).FirstOrDefault(member => member.Id == leader) ?? throw new EtcdUnavailableException(["etcd cluster has no leader"]);
    }

    public async Task<Member> AddAsync(ImmutableArray<string> peerUrls, CancellationToken cancel)
    {
        using var answer = await _gateway.SendAsync("/v3/cluster/member/add", writer => Member.WriteUrls(writer, "peerURLs", peerUrls), cancel);
        return Gateway.Understand(answer.RootElement, added => Read(added.GetProperty("member"u8)));
    }

    public async Task RemoveAsync(string id, CancellationToken cancel)
    {
        using var answer = await _gateway.SendAsync("/v3/cluster/member/remove", writer => WriteId(writer, "ID", id), cancel);
    }

    public async Task UpdateAsync(string id, ImmutableArray<string> peerUrls, CancellationToken cancel)
    {
        using var answer = await _gateway.SendAsync(
            "/v3/cluster/member/update",
            writer =>
            {
                WriteId(writer, "ID", id);
                Member.WriteUrls(writer, "peerURLs", peerUrls);
            },
            cancel);
    }

    public async Task MoveLeaderAsync(string id, CancellationToken cancel)
    {
        // Only the leader accepts this request.
        var leader = await LeaderAsync(cancel);
        using var toLeader = http.WithEndpoints([.. leader.ClientUrls.Select(url => new Uri(url))]);
        using var answer = await new Gateway(toLeader).SendAsync("/v3/maintenance/transfer-leadership", writer => WriteId(writer, "targetID", id), cancel);
    }

    private static Member Read(JsonElement member) => new(
        GatewayJson.Number(member, "ID"),
        GatewayJson.Text(member, "name"),
        GatewayJson.Texts(member, "peerURLs"),
        GatewayJson.Texts(member, "clientURLs"))
    {
        IsLearner = member.TryGetProperty("isLearner"u8, out var isLearner) && isLearner.GetBoolean(),
    };

    /// <summary>Writes an ID as a decimal number. Users and the v2 API write it in hexadecimal digits.</summary>
    private static void WriteId(Utf8JsonWriter writer, string name, string id) => writer.WriteString(
        name,
        ulong.TryParse(id, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong number)
            ? number.ToString(CultureInfo.InvariantCulture)
            : throw new EtcdApiException($"{id} is not the ID of a member", 400));

    private async Task<ulong> LeaderIdAsync(CancellationToken cancel)
    {
        using var answer = await _gateway.SendAsync("/v3/maintenance/status", _ => { }, cancel);
        return Gateway.Understand(answer.RootElement, status => GatewayJson.Number(status, "leader"));
    }
}
