using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>The learners of <c>--keep-learners</c>, which only a client promotes.</summary>
internal sealed class KeptLearners(LocalMember member)
{
    /// <summary>Marks a learner before it is added. Returns null, or why that has failed.</summary>
    public async Task<string?> TryMarkAsync(Member learner, CancellationToken cancel)
    {
        var result = await member.Store.ProposeAsync(ClusterRecords.KeepLearner(learner, member.Loop.Time.GetUtcNow()), cancel);
        return result.Outcome.Refusal?.Cause;
    }

    public async Task<bool> MayPromoteAsync(Member learner, CancellationToken cancel) =>
        ClusterRecords.IsKeptLearner(member.Store.View, learner.Id)
        && member.Leader is { } leader
        && await AskWhoCaughtUpAsync(leader, cancel) is { } ids
        && ids.Split(',').Contains(learner.IdText);

    private async Task<string?> AskWhoCaughtUpAsync(Member asked, CancellationToken cancel)
    {
        if (asked.Id == member.Self.Id)
        {
            return member.CaughtUpText;
        }

        var peer = member.Transport.Find(new NodeId(asked.Id));
        return peer is null ? null : await peer.AskAsync(HttpMethod.Get, PeerHeaders.CaughtUpPath, cancel);
    }
}
