using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>The snapshot that a task reads. Another cluster's is taken only if the user has named it or that cluster.</summary>
/// <param name="Restic">The repository that has it. That may be the one of an earlier name of the unit.</param>
/// <param name="LastGeneration">The highest generation of this cluster's snapshots.</param>
internal sealed record SnapshotChoice(Restic Restic, DataSnapshot Snapshot, int LastGeneration, string[] Warnings)
{
    public static async Task<SnapshotChoice> MakeAsync(DataTask task, Restic own)
    {
        await own.OpenAsync(mayCreate: false);
        var offered = own.All!.Select(snapshot => (Restic: own, Snapshot: snapshot)).ToList();
        var warnings = new List<string?>();
        bool isFound = own.All!.Any(snapshot => IsNamed(task, snapshot));
        foreach (var former in (isFound ? [] : task.FormerUnits).Select(own.Beside))
        {
            try
            {
                var same = (await former.OpenAsync(mayCreate: false)).Where(snapshot => (snapshot.DataId ?? task.DataId) == task.DataId);
                offered.AddRange(same.Select(snapshot => (former, snapshot)));
            }
            catch (IOException failure)
            {
                warnings.Add($"the snapshots from before the unit's rename were not considered: {failure.Message}");
            }
        }

        DataSnapshot[] all = [.. offered.Select(offer => offer.Snapshot)];
        var readable = own.Owner.SelectReadable(all);
        var chosen = Choose(task, own, all, readable);
        warnings.Add(DescribeOrigin(task, chosen));
        if (task is { Action: not DataAction.Verify, Snapshot: null, Options.Cluster: null } && own.FindLoss(task.LastSnapshot) is { } loss)
        {
            if (task.Options.IsInPlace)
            {
                throw new IOException($"{loss}: to give up the present files for an earlier one, add --snapshot {chosen.Id}");
            }

            warnings.Add(loss);
        }

        if (task is { Action: DataAction.Download, Snapshot: null, Options.Cluster: null } && own.Foreign is [_, ..])
        {
            warnings.Add($"the repository also has snapshots of other clusters, which were not considered: {ListForeign(own)}");
        }

        var repository = offered.Find(offer => offer.Snapshot == chosen).Restic;
        return new(repository, chosen, readable.FirstOrDefault()?.Generation ?? 0, [.. warnings.OfType<string>()]);
    }

    private static bool IsNamed(DataTask task, DataSnapshot snapshot) => snapshot.Id == SnapshotList.Shorten(task.Snapshot ?? "");

    private static DataSnapshot Choose(DataTask task, Restic own, DataSnapshot[] all, DataSnapshot[] readable)
    {
        string unit = task.Source ?? task.Unit;
        if (task.Snapshot is { } id)
        {
            return Array.Find(all, snapshot => IsNamed(task, snapshot)) ?? throw new NoSnapshotException(
                $"the repository that this machine sees has no snapshot {id}: see {Hint.Of("data list", unit)}");
        }

        var newest = task.Options.Cluster is { } cluster ? Array.Find(all, one => one.Origin == cluster) : readable.FirstOrDefault();
        if (newest is not null && own.DamagedSnapshot is { } damaged)
        {
            throw new IOException(
                $"the file {damaged}* of the repository is damaged, and may be the newest snapshot: "
                + $"take the one of {TimeText.Timestamp(newest.Time)} with --snapshot {newest.Id}");
        }

        if (newest is not null && WhyAmbiguous(task, readable, newest) is { } doubt)
        {
            throw new IOException(doubt);
        }

        if (newest is null && own.Foreign is [_, ..])
        {
            throw new NoSnapshotException(
                $"{unit} has no snapshot of the cluster {task.Options.Cluster ?? task.Owner.Cluster}, but of {ListForeign(own)}: "
                + "only if you want the data of another cluster, name it with --cluster");
        }

        string advice = task.Options.Cluster is null ? $"run {Hint.Of("data backup", unit)}" : "no other cluster has made one";
        return newest ?? throw new NoSnapshotException($"{unit} has no snapshot: {advice}");
    }

    /// <summary>Only the user knows whether a snapshot without a cluster is ours, so a restore neither takes nor passes over one.</summary>
    private static string? WhyAmbiguous(DataTask task, DataSnapshot[] readable, DataSnapshot newest)
    {
        bool isProof = task is { Action: DataAction.Verify, Options.Path: null };
        if (isProof || task.Options.Cluster is not null)
        {
            return null;
        }

        string unit = task.Source ?? task.Unit;
        if (task.Owner.IsUnclaimed(newest))
        {
            return task.FollowsChoice
                ? null
                : $"the snapshots of {unit} name no cluster, so they may be another one's: take the newest with {Offer(newest)}";
        }

        var later = Array.Find(readable, one => task.Owner.IsUnclaimed(one) && one.Time > newest.Time);
        return later is null ? null : $"a later snapshot of {unit} names no cluster, so choose one: {Offer(later)}, or {Offer(newest)}";

        static string Offer(DataSnapshot one) => $"--snapshot {one.Id} (on {one.Host} at {TimeText.Timestamp(one.Time)})";
    }

    private static string ListForeign(Restic own) =>
        string.Join(", ", own.Foreign!.Select(one => $"{one.Origin} (last on {one.Host} at {TimeText.Timestamp(one.Time)})"));

    private static string? DescribeOrigin(DataTask task, DataSnapshot chosen)
    {
        if (task.Owner.Lineage.Contains(chosen.Cluster) || task.Owner.Owns(chosen))
        {
            bool isOfOtherData = task.DataId is not null && (chosen.DataId ?? task.DataId) != task.DataId;
            return isOfOtherData ? $"the snapshot {chosen.Id} has the data of an earlier unit with this name" : null;
        }

        return chosen.Cluster is null
            ? $"the snapshot {chosen.Id} names no cluster, and was made on {chosen.Host}"
            : $"the snapshot {chosen.Id} comes from another cluster, {chosen.Cluster}, which has made it on {chosen.Host}";
    }
}
