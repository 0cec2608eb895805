using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Import;

/// <summary>
/// The indexes that are missing in a backup of etcd 3. Its etcdctl drops the entries that add or announce a member. Without their indexes,
/// every later write with <c>prevIndex</c> would be refused, and no entry of a queue could be deleted. The backup does not tell the size of
/// the cluster, so the import tries each size, and takes the first one with the fewest refused writes.
/// </summary>
/// <param name="AtStart">What the index lacks before the first entry.</param>
/// <param name="HasOneInEachTerm">A lone member begins a term only when it starts, and then announces itself.</param>
internal readonly record struct BackupGaps(int AtStart, bool HasOneInEachTerm)
{
    private const int LargestCluster = 9;

    /// <summary>The peer URL of the member that etcdctl 3.5 puts into the snapshot.</summary>
    private const string Placeholder = "http://use-flag--force-new-cluster:2080";

    /// <summary>Whether the files are a backup. In a data directory, the snapshot or the log names the member that writes it.</summary>
    public static bool AreIn(StoreView snapshot, ulong writer, IEnumerable<UpstreamCommand?> commands) =>
        ClusterRecords.Members(snapshot).All(member => member.Id != writer) && !commands.OfType<UpstreamCommand.MemberChange>().Any();

    /// <summary>The gaps of a lone member, and of the clusters in which no member was added or restarted after the snapshot.</summary>
    public static IEnumerable<BackupGaps> Possible(StoreView snapshot)
    {
        var members = ClusterRecords.Members(snapshot);
        var sizes = Enumerable.Range(1, LargestCluster);
        if (members.IsEmpty)
        {
            // Without a snapshot, each member lacks its addition and its announcement.
            return sizes.Select(size => size == 1 ? new BackupGaps(1, HasOneInEachTerm: true) : new(2 * size, HasOneInEachTerm: false));
        }

        if (members is [{ PeerUrls: [Placeholder] }])
        {
            // etcdctl 3.5 has used an index to delete each member, and one to add its own.
            return sizes.Where(size => (ulong)size < snapshot.Index).Select(size => new BackupGaps(-size - 1, HasOneInEachTerm: size == 1));
        }

        return [new BackupGaps(0, HasOneInEachTerm: members.Length == 1)];
    }
}
