using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Jobs.Backups;

/// <summary>
/// Tells the snapshots of a cluster from the others in a repository. A cluster expires only its own. It also reads those of its
/// ancestors, but never owns them, because its restore may have been a drill beside the original.
/// </summary>
/// <param name="Lineage">The cluster's ID, and then those that it was restored from. Empty in an order of release 0.5.0.</param>
/// <param name="UntaggedUntil">The last backup that this lineage has made with release 0.5.0, whose snapshots name no cluster.</param>
public sealed record SnapshotOwner(string[] Lineage, DateTimeOffset? UntaggedUntil = null)
{
    public const int IdLength = 8;

    [JsonIgnore]
    public string? Cluster => Lineage.FirstOrDefault();

    public bool Owns(DataSnapshot snapshot)
    {
        bool isOwnUntagged = snapshot.Cluster is null && Lineage.Length == 1 && snapshot.Time <= UntaggedUntil;
        return snapshot.Cluster == Cluster || isOwnUntagged;
    }

    /// <summary>Returns the snapshots that a restore may take without being told their origin, newest first.</summary>
    public DataSnapshot[] SelectReadable(DataSnapshot[] all)
    {
        var tagged = Array.FindAll(all, snapshot => snapshot.Cluster is not null);

        // A recovery takes any untagged snapshot, unless the tags show that the data has gone on since.
        bool isRecovery = UntaggedUntil is null ? tagged.Length == 0 : !tagged.Any(snapshot => Lineage.Contains(snapshot.Cluster));
        var readable = Lineage.Length == 0 ? all : all.Where(IsReadable);
        return [.. readable.OrderBy(DistanceOf).ThenByDescending(snapshot => (snapshot.Generation, snapshot.Time))];

        bool IsReadable(DataSnapshot one) => one.Cluster is null ? isRecovery || one.Time <= UntaggedUntil : Lineage.Contains(one.Cluster);

        int DistanceOf(DataSnapshot one) => one.Cluster is null ? Lineage.Length - 1 : Array.IndexOf(Lineage, one.Cluster);
    }
}
