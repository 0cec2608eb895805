using System.Collections.Immutable;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>Refuses membership changes after which the reachable members would be no quorum.</summary>
internal static class ReconfigurationRules
{
    public const string OnlyVoter = "it is the only member that votes; add another one first, or stop it to end the cluster";

    /// <summary>Why a member cannot be added, or null. A new member on another machine must be able to reach a present member.</summary>
    public static string? RefuseAdding(ImmutableArray<Member> members, ImmutableArray<string> peerUrls)
    {
        string[] known = [.. members.SelectMany(member => member.PeerUrls)];
        return peerUrls.FirstOrDefault(url => !IsLocal(url)) is not { } other || !known.All(IsLocal)
            ? null
            : $"{other} is on another machine, which cannot reach the members of this cluster at {string.Join(", ", known)}. "
                + $"Start member {members[0].IdText} with --listen-peer-urls http://ADDRESS:2380, where ADDRESS is its machine's, and run 'etcdctl member update {members[0].IdText} http://ADDRESS:2380'. "
                + "For a coreutil node run 'coreutil node invite' instead";

        static bool IsLocal(string url) => Exposure.IsLocal(new Uri(url));
    }

    /// <summary>Why a member cannot be removed, or null. Learners do not count, because they do not vote.</summary>
    public static string? RefuseRemoving(ImmutableArray<Member> members, ulong id, Func<Member, bool> isAvailable, bool isStrict)
    {
        if (members.Any(member => member.Id == id && member.IsLearner))
        {
            return null;
        }

        ImmutableArray<Member> left = [.. members.Where(member => member.Id != id && !member.IsLearner)];
        if (left.IsEmpty)
        {
            return OnlyVoter;
        }

        int available = left.Count(isAvailable);
        int quorum = (left.Length / 2) + 1;
        return !isStrict || available >= quorum
            ? null
            : $"only {available} of the {left.Length} remaining members would answer, and {quorum} are needed; start the others first";
    }
}
