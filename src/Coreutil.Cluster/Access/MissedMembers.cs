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
    // The last answer of each known member, by its key and URL. A failed question keeps it, because a snapshot may be on its way.
    private Dictionary<(string Key, string PeerUrl), Host[]> _answers = [];
    private volatile Roster _roster = new([], isClosed: true);

    public Roster Roster => _roster;

    /// <summary>
    /// Asks the others while there is no leader, and then until the own roster has all that they name. Returns true if it has asked.
    /// </summary>
    public async Task<bool> UpdateAsync(Roster own, bool hasLeader, CancellationToken cancel)
    {
        if (hasLeader && _roster.Hosts.IsEmpty)
        {
            _answers = [];
            return false;
        }

        var known = own.Members.Concat(listSeen()).Where(host => host.Key != file.Own.Key && !HasRemoved(own, host)).DistinctBy(PlaceOf);
        var answers = await Task.WhenAll(known.Select(async host => (PlaceOf(host), await AskAsync(host, cancel))));
        _answers = answers.ToDictionary();
        var named = _answers.Values.SelectMany(members => members);
        _roster = new(named.ExceptBy(own.Hosts.Values.Select(host => host.Key), host => host.Key), isClosed: true);
        return true;
    }

    private static (string Key, string PeerUrl) PlaceOf(Host member) => (member.Key, member.PeerUrl);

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
            return _answers.GetValueOrDefault(PlaceOf(member), []);
        }
    }
}
