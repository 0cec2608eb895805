using Coreutil.Cluster.Join;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Health;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Setup;

/// <summary>Asks <see cref="Quorum"/> before <c>coreutil setup</c> restarts a member. It needs only that member, and no registry.</summary>
internal static class QuorumGuard
{
    /// <summary>The member before this one in an upgrade may need a moment.</summary>
    private const int Tries = 3;

    /// <summary>Returns the refusal, or null. A cluster that has lost its quorum may need just this restart.</summary>
    public static string? Refuse(CheckedMember[] members, string ownId)
    {
        var rows = members.Select(found => MemberRow.Of(found, machine: found.Member.IdText));
        var quorum = new Quorum(RegistrySnapshot.Empty, EtcdHealth.Of(rows));
        if (!quorum.Holds || quorum.WhyNeeded(ownId) is not { } ill)
        {
            return null;
        }

        return $"etcd needs a restart, during which the cluster would have no quorum, because {ill}: repair or remove it, or add --force";
    }

    /// <exception cref="SetupException">The restart would cost the quorum.</exception>
    public static async Task CheckAsync(Uri rootSocket, Action<string> report, TimeProvider time, CancellationToken cancel)
    {
        for (int tries = 1; await AskAsync(rootSocket, report, cancel) is { } refusal; tries++)
        {
            await (tries < Tries ? Task.Delay(TimeSpan.FromSeconds(1), time, cancel) : throw new SetupException(refusal));
        }
    }

    private static async Task<string?> AskAsync(Uri rootSocket, Action<string> report, CancellationToken cancel)
    {
        try
        {
            using var http = new EtcdHttpClient(new() { Endpoints = [rootSocket], EndpointTimeout = ClusterStore.LocalTimeout });
            CheckedMember[] members = [.. await new ClusterHealth(http).CheckAsync(cancel)];
            if (members is [{ Member.IsLearner: false }, { Member.IsLearner: false }])
            {
                report("note: the cluster takes no writes while etcd restarts, because it has only two members: add a third");
                return null;
            }

            return Refuse(members, await new MembersApi(http).IdentifyAsync(cancel));
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            // A member that does not answer may need just this restart.
            return null;
        }
    }
}
