using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Jobs.Backups;

/// <summary>
/// Tells the snapshots of a cluster from the others in a repository. A cluster expires only its own. It also reads those of its
/// ancestors, but never owns them, because its restore may have been a drill beside the original.
/// </summary>
/// <param name="Lineage">The cluster's ID, and then those that it was restored from. Empty in a stored order of release 0.5.0.</param>
public sealed record SnapshotOwner(string[] Lineage)
{
    public const int IdLength = 8;

    [JsonIgnore]
    public string? Cluster => Lineage.FirstOrDefault();

    public bool Owns(DataSnapshot snapshot) => snapshot.Cluster == Cluster;

    /// <summary>True if the snapshot names no cluster, so it may be of this one or of any other.</summary>
    public bool IsUnclaimed(DataSnapshot snapshot) => snapshot.Cluster is null && !Owns(snapshot);

    /// <summary>Returns the snapshots of this cluster, then those of its ancestors, then the unclaimed ones, each newest first.</summary>
    public DataSnapshot[] SelectReadable(DataSnapshot[] all)
    {
        var readable = all.Where(one => Lineage.Length == 0 || one.Cluster is null || Lineage.Contains(one.Cluster));
        return [.. readable.OrderBy(DistanceOf).ThenByDescending(snapshot => (snapshot.Generation, snapshot.Time))];

        int DistanceOf(DataSnapshot one) => Lineage.Contains(one.Cluster) ? Array.IndexOf(Lineage, one.Cluster) : Lineage.Length;
    }
}
