using Coreutil.Etcd.Client.Health;

namespace Coreutil.Cluster.Join;

/// <summary>Looks at the cluster before an invitation.</summary>
internal static class InvitationCheck
{
    /// <summary>Each write waits for a majority, so more members than these only make etcd slower.</summary>
    private const int MostUsefulMembers = 7;

    /// <summary>Returns the reasons why these machines would make the cluster less safe.</summary>
    /// <param name="command">The applet that invites.</param>
    /// <exception cref="JoinException">The cluster cannot admit them.</exception>
    public static async Task<string[]> JudgeAsync(
        ClusterDirectory cluster, ClusterStore store, Offer offer, int machines, string command, CancellationToken cancel)
    {
        if (store.Own.IsWorker)
        {
            throw new JoinException("this machine is a worker, and only members can invite: run this command on a member");
        }

        if (cluster.Roster?.HasLostAddress() == true)
        {
            throw new JoinException($"this machine no longer has the address {store.Own.Address}: run 'coreutil {command} --address NEW'");
        }

        if (await store.CloseRosterIfCompleteAsync(cancel) is [_, ..] unregistered)
        {
            throw new JoinException($"not all members have registered their keys: {Unregistered.Advise(unregistered, command)}");
        }

        if (offer.HasMember)
        {
            var members = await new ClusterHealth(store.Http).CheckAsync(cancel);
            string[] ill = [.. members.Where(one => !one.Report.IsHealthy).Select(one => one.Member.PeerHost)];
            return [.. JudgeMembers(members.Length, ill, machines, command)];
        }

        bool hasOwnRights = offer is { IsWorker: true, Etcd: { } etcd } && etcd.User == cluster.Etcd!.User;
        return hasOwnRights ? ["the worker gets this machine's rights in etcd: --etcd-user gives it a user of its own"] : [];
    }

    internal static IEnumerable<string> JudgeMembers(int members, string[] ill, int added, string command)
    {
        int total = members + added;
        int spare = total - ill.Length - ((total / 2) + 1);
        if (ill.Length > 0)
        {
            string margin = spare > 0 ? $"survives the loss of only {spare} more" : "survives no further loss";
            yield return $"the member at {string.Join(" and ", ill)} is not healthy, and a cluster of {total} members with it {margin}: "
                + $"if it is lost, first run 'coreutil {command} remove {ill[0]}'";
        }
        else if (total % 2 == 0)
        {
            string margin = total == 2 ? "stops when either of them fails" : $"survives no more losses than one of {total - 1}";
            yield return $"a cluster of {total} members {margin}: invite one more, or use --worker";
        }
        else if (total > MostUsefulMembers)
        {
            yield return $"{total} members make each write slower, and five are enough for most clusters: use --worker";
        }
    }
}

/// <summary>The members that keep the roster open, because they have not registered their keys.</summary>
public static class Unregistered
{
    public static string Advise(string[] addresses, string command) =>
        $"run 'coreutil {command}' on {string.Join(" and ", addresses)}, or remove a member that is gone";
}
