using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V3;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>The service Cluster, with the rules of <c>/v2/members</c>.</summary>
internal sealed class ClusterService(V3Member member)
{
    private readonly KeptLearners _kept = new(member.Local);

    private LocalMember Local => member.Local;

    public async Task<MemberListResponse> ListAsync(RpcCall call, MemberListRequest request)
    {
        if (request.Linearizable)
        {
            await member.ReadAsync(call);
        }

        return List();
    }

    /// <summary>Each new member begins as a learner, and the leader promotes it when it has caught up, unless it is kept.</summary>
    public async Task<MemberAddResponse> AddAsync(RpcCall call, MemberAddRequest request)
    {
        DemandRoot(call);
        var urls = Check(request.PeerURLs);
        if (ReconfigurationRules.RefuseAdding(Local.All, urls) is { } unreachable)
        {
            throw new RpcException(V3Errors.Of(RpcCode.FailedPrecondition, unreachable));
        }

        if (request.IsLearner && Local.All.Count(known => known.IsLearner) >= member.Config.MaximumLearners)
        {
            throw new RpcException(V3Errors.TooManyLearners);
        }

        // The mark of a failed request stays, so an ordinary member with the same URLs must get another ID.
        bool isKept = request.IsLearner && member.Config.KeepsLearners;
        ulong id = Local.NewMemberId(urls, isKept ? "kept" : "");
        var added = new Member(id, "", urls, []) { IsLearner = true };
        if (isKept && await _kept.TryMarkAsync(added, call.Cancel) is { } obstacle)
        {
            throw new RpcException(V3Errors.Of(RpcCode.Unavailable, obstacle));
        }

        await ChangeAsync(call, MembershipChangeKind.AddLearner, added);
        var list = List();
        return new() { Header = list.Header, Member = Describe(added), Members = { list.Members } };
    }

    public async Task<MemberListResponse> RemoveAsync(RpcCall call, MemberRequest request)
    {
        DemandRoot(call);
        var leaving = Find(request.ID);
        bool isStrict = member.Config.IsReconfigurationStrict;
        if (ReconfigurationRules.RefuseRemoving(Local.All, leaving.Id, Local.IsAvailable, isStrict) is not null)
        {
            throw new RpcException(V3Errors.NotEnoughStarted);
        }

        await ChangeAsync(call, MembershipChangeKind.Remove, leaving with { PeerUrls = [] });
        return List();
    }

    public async Task<MemberListResponse> UpdateAsync(RpcCall call, MemberUpdateRequest request)
    {
        DemandRoot(call);
        await ChangeAsync(call, MembershipChangeKind.Update, new(request.ID, "", Check(request.PeerURLs), []));
        return List();
    }

    /// <summary>Also succeeds when the leader has promoted the member, so that tools which promote by themselves go on.</summary>
    public async Task<MemberListResponse> PromoteAsync(RpcCall call, MemberRequest request)
    {
        DemandRoot(call);
        await member.ReadAsync(call);
        if (Find(request.ID) is { IsLearner: true } learner && await _kept.MayPromoteAsync(learner, call.Cancel))
        {
            var result = await member.Loop.ProposeAsync(MembershipChangeKind.AddVoter, learner, call.Cancel);
            V3Member.ThrowIfFailed(result.Failure);
        }

        return Find(request.ID).IsLearner ? throw new RpcException(V3Errors.LearnerNotReady) : List();
    }

    private static ImmutableArray<string> Check(IEnumerable<string> urls) => UrlRules.Refuse([.. urls]) is null
        ? [.. urls.Select(url => url.Trim()).Order(StringComparer.Ordinal)]
        : throw new RpcException(V3Errors.BadMemberUrls);

    private static ClusterMember Describe(Member known) => new()
    {
        ID = known.Id,
        Name = known.Name,
        PeerURLs = { known.PeerUrls },
        ClientURLs = { known.ClientUrls },
        IsLearner = known.IsLearner,
    };

    private void DemandRoot(RpcCall call) => member.RightsOf(call).DemandAdministration();

    private Member Find(ulong id) => Local.All.FirstOrDefault(known => known.Id == id) ?? throw new RpcException(V3Errors.MemberNotFound);

    private MemberListResponse List() => new() { Header = member.Header(), Members = { Local.All.Select(Describe) } };

    private async Task ChangeAsync(RpcCall call, MembershipChangeKind kind, Member changed)
    {
        var result = await member.Loop.ProposeAsync(kind, changed, call.Cancel);
        V3Member.ThrowIfFailed(result.Failure);
        RpcException.ThrowIfRefused(result.MembershipRefusal switch
        {
            null => null,
            MembershipRefusal.IdRemoved or MembershipRefusal.IdNotFound => V3Errors.MemberNotFound,
            MembershipRefusal.IdExists => V3Errors.MemberExists,
            MembershipRefusal.LastMember => V3Errors.NotEnoughStarted,
            _ => V3Errors.PeerUrlExists,
        });
    }
}
