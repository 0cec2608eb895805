using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client.V3;

/// <summary>The members of a cluster of etcd 3.</summary>
public sealed class GatewayMembers(EtcdHttpClient http) : IMembersApi
{
    private readonly Gateway _gateway = new(http);

    public async Task<ImmutableArray<Member>> ListAsync(CancellationToken cancel)
    {
        var list = await _gateway.CallAsync(new("cluster/member/list", new EmptyRequest()), MemberListResponse.Parser, cancel);
        return [.. list.Members.Select(Read)];
    }

    public async Task<Member> LeaderAsync(CancellationToken cancel)
    {
        ulong leader = (await _gateway.CallAsync(new("maintenance/status", new EmptyRequest()), StatusResponse.Parser, cancel)).Leader;
        return (await ListAsync(cancel)).FirstOrDefault(member => member.Id == leader) ?? throw new EtcdUnavailableException(["etcd cluster has no leader"]);
    }

    public async Task<Member> AddAsync(ImmutableArray<string> peerUrls, CancellationToken cancel)
    {
        var call = new V3Call("cluster/member/add", new MemberAddRequest { PeerURLs = { peerUrls } }) { IsRepeatableWrite = true };
        var added = await _gateway.CallAsync(call, MemberAddResponse.Parser, cancel);
        return Read(added.Member ?? throw GatewayFailure.NotTheGateway());
    }

    public Task RemoveAsync(string id, CancellationToken cancel) =>
        _gateway.ChangeAsync(new("cluster/member/remove", new MemberRequest { ID = ParseId(id) }), cancel);

    public Task UpdateAsync(string id, ImmutableArray<string> peerUrls, CancellationToken cancel) =>
        _gateway.ChangeAsync(new("cluster/member/update", new MemberUpdateRequest { ID = ParseId(id), PeerURLs = { peerUrls } }), cancel);

    public async Task MoveLeaderAsync(string id, CancellationToken cancel)
    {
        // Only the leader accepts this request.
        var leader = await LeaderAsync(cancel);
        using var toLeader = http.WithEndpoints([.. leader.ClientUrls.Select(url => new Uri(url))]);
        var request = new MoveLeaderRequest { TargetID = ParseId(id) };
        await new Gateway(toLeader).ChangeAsync(new("maintenance/transfer-leadership", request), cancel);
    }

    private static Member Read(ClusterMember member) =>
        new(member.ID, member.Name, [.. member.PeerURLs], [.. member.ClientURLs]) { IsLearner = member.IsLearner };

    private static ulong ParseId(string id) =>
        ulong.TryParse(id, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong number)
            ? number
            : throw new EtcdApiException($"{id} is not the ID of a member", 400);
}
