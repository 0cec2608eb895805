using Coreutil.Cluster.Join;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Access;

/// <summary>
/// The members that have joined after the end of this member's log, as the known members name them. One of them may lead now, and this
/// member could never catch up if it refused that key.
/// </summary>
/// <param name="listSeen">Returns the other members that this machine's fleetd has last seen.</param>
internal sealed class MissedMembers(RosterFile file, TlsSettings tls, Func<Host[]> listSeen)
{
    private volatile Roster _roster = new([], isClosed: true);

    public Roster Roster => _roster;

    /// <summary>Asks the others while there is no leader, and then until the own roster has all that they name.</summary>
    public async Task UpdateAsync(Roster own, bool hasLeader, CancellationToken cancel)
    {
        if (hasLeader && _roster.Hosts.IsEmpty)
        {
            return;
        }

        var known = own.Members.Concat(listSeen()).Where(host => host.Key != file.Own.Key && !HasRemoved(own, host));
        var answers = await Task.WhenAll(known.DistinctBy(host => (host.Key, host.PeerUrl)).Select(host => AskAsync(host, cancel)));
        var named = answers.SelectMany(members => members);
        _roster = new(named.ExceptBy(own.Hosts.Values.Select(host => host.Key), host => host.Key), isClosed: true);
    }

    private static bool HasRemoved(Roster own, Host host) => own.Hosts.Values.Any(entry => entry.IsRemoved && entry.Key == host.Key);

    /// <summary>The read needs no quorum, because the quorum may need this member.</summary>
    private async Task<Host[]> AskAsync(Host member, CancellationToken cancel)
    {
        try
        {
            using var http = MemberClient.Open([member], tls, file.IsClosed);
            return (await new RosterStore(new KeysApi(http), new(file.Prefix)).ReadMembersAsync(isQuorum: false, cancel)).Members;
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure) || failure is TlsFilesException)
        {
            return [];
        }
    }
}
