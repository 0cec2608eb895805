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
        var chosen = Choose(restic, cluster, snapshot == "latest" ? null : snapshot);
        report($"fetching the snapshot {chosen.Id} of the cluster {chosen.Origin}, {Describe(chosen)}");
        string folder = Path.Combine(directory, chosen.Id);
        HeldPath.Delete(folder);
        await restic.RestoreAsync(chosen, folder, makesHoles: false);
        return folder;
    }

    /// <summary>Call it when the restore has succeeded.</summary>
    public static void Delete(string directory) => HeldPath.Delete(directory);

    private static DataSnapshot Choose(Restic restic, string? cluster, string? snapshot)
    {
        var named = restic.All!.Where(one => one.Origin == (cluster ?? one.Origin));
        if (snapshot is not null && named.FirstOrDefault(one => snapshot.StartsWith(one.Id, StringComparison.Ordinal)) is { } exact)
        {
            return exact;
        }

        // Snapshots that name no cluster may be of several, so the user chooses among the newest of each host.
        DataSnapshot[] newest = [.. restic.All!.DistinctBy(one => (one.Cluster, one.Cluster is null ? one.Host : null))];
        var fitting = snapshot is null ? newest.Intersect(named).ToArray() : [];
        if (fitting is [{ Cluster: not null } only] && restic.DamagedSnapshot is null)
        {
            return only;
        }

        string cause = fitting switch
        {
            [] => "no such backup",
            _ when fitting.Any(one => one.Cluster is null) => "backups that name no cluster",
            [_] => $"the damaged file {restic.DamagedSnapshot}*, which may be the newest backup",
            _ => "the backups of several clusters",
        };
        var choices = newest.Select(one => $"\n  {OptionOf(one)}  {Describe(one)}");
        throw new BackupException(newest.Length == 0
            ? "the repository has no backup of a cluster: name the file of the secret that 'coreutil setup --backup' has got"
            : $"the repository has {cause}, so choose one:{string.Concat(choices)}");

        string OptionOf(DataSnapshot one) =>
            one.Cluster is null || restic.DamagedSnapshot is not null ? $"--snapshot {one.Id}" : $"--cluster {one.Cluster}";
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
