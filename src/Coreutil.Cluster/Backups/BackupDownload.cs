using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Repositories;
using Coreutil.Units.Files;

namespace Coreutil.Cluster.Backups;

/// <summary>Fetches the backup of a cluster from its repository. It writes nothing there.</summary>
/// <param name="file">Has the value of the cluster's secret, and is read by the same parser.</param>
/// <param name="directory">Gets a folder with the backup, which has all keys of the cluster.</param>
public sealed class BackupDownload(string file, string directory, Action<string> report, TimeProvider time)
{
    public const string UsualDirectory = "/var/lib/coreutil/cluster-download";
    private const int LargestFile = 1 << 20;
    private const int MostUntagged = 12;
    private const string Authority = $"{Backup.KeysFolder}/trusted.pem";

    internal string ResticProgram { get; init; } = Restic.Name;

    /// <summary>Returns the folder. It is the same for the same snapshot, so that an interrupted restore can continue.</summary>
    /// <param name="cluster">Null: the repository must have only one.</param>
    /// <param name="snapshot">Null: the newest one of the cluster.</param>
    public async Task<string> RunAsync(string? cluster, string? snapshot, CancellationToken cancel)
    {
        var restic = new Restic(ReadAccess(), Path.Combine(directory, "cache"), time, cancel) { Program = ResticProgram };
        Directory.CreateDirectory(Path.GetDirectoryName(directory)!, PrivateFiles.DirectoryMode);
        Directory.CreateDirectory(directory, PrivateFiles.DirectoryMode);
        await restic.OpenAsync(mayCreate: false);
        var chosen = await ChooseAsync(restic, cluster, snapshot == "latest" ? null : snapshot);
        report($"fetching the snapshot {chosen.Id} of the cluster {chosen.Origin}, {Describe(chosen)}");
        string folder = Path.Combine(directory, chosen.Id);
        HeldPath.Delete(folder);
        await restic.RestoreAsync(chosen, folder, makesHoles: false);
        return folder;
    }

    /// <summary>Call it when the restore has succeeded.</summary>
    public static void Delete(string directory) => HeldPath.Delete(directory);

    private static async Task<DataSnapshot> ChooseAsync(Restic restic, string? cluster, string? snapshot)
    {
        var named = restic.All!.Where(one => one.Origin == (cluster ?? one.Origin));
        if (snapshot is not null && named.FirstOrDefault(one => snapshot.StartsWith(one.Id, StringComparison.Ordinal)) is { } exact)
        {
            return exact;
        }

        var newest = await ListNewestAsync(restic);
        var fitting = snapshot is null ? newest.Intersect(named).ToArray() : [];
        if (fitting is [var only] && restic.DamagedSnapshot is null)
        {
            return only;
        }

        string cause = fitting switch
        {
            [] => "no such backup",
            [_] => $"the damaged file {restic.DamagedSnapshot}*, which may be the newest backup",
            _ when fitting.Any(one => one.Cluster is null) => "the backups of several clusters, or of one that went back to 0.5.0",
            _ => "the backups of several clusters",
        };
        var choices = newest.Select(one => $"\n  {OptionOf(one)}  {Describe(one)}");
        throw new BackupException(newest.Length == 0
            ? "the repository has no backup of a cluster: name the file of the secret that 'coreutil setup --backup' has got"
            : $"the repository has {cause}, so choose one:{string.Concat(choices)}");

        string OptionOf(DataSnapshot one) =>
            one.Cluster is null || restic.DamagedSnapshot is not null ? $"--snapshot {one.Id}" : $"--cluster {one.Cluster}";
    }

    /// <summary>
    /// Returns the newest snapshot of each cluster. Those of release 0.5.0 are told apart by their authorities, and give way only to later
    /// ones of the same cluster. A restored cluster has the authority of its ancestor, but may be a drill, so it displaces nothing.
    /// </summary>
    private static async Task<DataSnapshot[]> ListNewestAsync(Restic restic)
    {
        var isTagged = restic.All!.ToLookup(one => one.Cluster is not null);
        var newest = isTagged[true].DistinctBy(one => one.Cluster).ToList();
        DataSnapshot[] untagged = [.. isTagged[false].Take(MostUntagged).Union(isTagged[false].DistinctBy(one => one.Host))];
        var authorities = new HashSet<string>();
        var rivals = untagged.Length == 0 ? [] : newest.FindAll(tagged => tagged.Ancestor is null).Concat(untagged);
        foreach (var one in rivals.OrderByDescending(rival => rival.Time).ToArray())
        {
            if (authorities.Add(await ReadAuthorityAsync(restic, one)) && one.Cluster is null)
            {
                newest.Add(one);
            }
        }

        return [.. newest];
    }

    internal static async Task<string> ReadAuthorityAsync(Restic restic, DataSnapshot snapshot)
    {
        try
        {
            return await restic.ReadAsync(snapshot, Authority);
        }
        catch (IOException)
        {
            // One damaged snapshot must not bar the others. It counts as a cluster of its own, so the user chooses.
            return snapshot.Id;
        }
    }

    private static string Describe(DataSnapshot one) =>
        $"saved on {one.Host} at {TimeText.Timestamp(one.Time)}{(one.Ancestor is null ? "" : $", restored from {one.Ancestor}")}";

    private ResticAccess ReadAccess()
    {
        try
        {
            // The file may be a pipe from a password manager.
            using var stream = File.OpenRead(file);
            byte[] value = new byte[LargestFile];
            int length = stream.ReadAtLeast(value, value.Length, throwOnEndOfStream: false);
            return length < LargestFile
                ? new($"file {file}", value[..length], RemoteBackup.Repository)
                : throw new IOException("it is too large");
        }
        catch (InvalidDataException unusable)
        {
            throw new BackupException(unusable.Message, unusable);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ArgumentException)
        {
            string cause = Directory.Exists(file) ? "it is a directory" : failure.Reason();
            throw new BackupException($"cannot read {file} ({cause}): give --from the file with RESTIC_REPOSITORY=", failure);
        }
    }
}
