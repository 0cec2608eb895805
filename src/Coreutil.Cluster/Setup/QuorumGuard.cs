using Coreutil.Cluster.Join;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Health;

namespace Coreutil.Cluster.Setup;

/// <summary>Keeps <c>coreutil setup</c> from restarting a member without which the cluster would stop.</summary>
internal static class QuorumGuard
{
    /// <summary>The member before this one in an upgrade may need a moment.</summary>
    private const int Tries = 3;

    /// <summary>
    /// Returns the refusal, or null. An unhealthy member takes nothing away. One or two healthy ones have no better moment, and the scripts
    /// that upgrade them must keep working.
    /// </summary>
    public static string? Refuse(CheckedMember[] voters, string ownId)
    {
        // The health of an earlier release may be unknown, and must not hold its upgrade back.
        CheckedMember[] ill = [.. voters.Where(voter => voter.Report is { IsHealthy: false, Doubt: null })];
        bool counts = voters.Except(ill).Any(voter => voter.Member.IdText == ownId);
        bool isDecisive = voters.Length - ill.Length == (voters.Length / 2) + 1;
        if (ill.Length == 0 || !counts || !isDecisive)
        {
            return null;
        }

        string hosts = string.Join(" and ", ill.Select(voter => voter.Member.PeerHost));
        return $"etcd needs a restart, during which the cluster would have no quorum, because the member at {hosts} is not healthy: "
            + "repair or remove it, or add --force";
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
            var members = new MembersApi(http);
            var voters = (await members.ListVotersAsync(cancel)).Select(voter => voter.Id).ToHashSet();
            if (voters.Count == 2)
            {
                report("warning: the cluster takes no writes while etcd restarts, because it has only two members: add a third");
                return null;
            }

            var health = await new ClusterHealth(http).CheckAsync(cancel);
            return Refuse([.. health.Where(one => voters.Contains(one.Member.Id))], await members.IdentifyAsync(cancel));
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            // A member that does not answer may need just this restart.
            return null;
        }
    }
}
