using Coreutil.Cluster.Join;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Cluster.Backups;

/// <summary>Copies the uploads of the stored units into a backup, and back.</summary>
internal sealed class SavedUploads(ThisMachine machine, TimeProvider time)
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(10);

    private readonly FileStore _store = new(machine.Fleet.StateDirectory, time);

    /// <summary>Returns the checksums of the uploads that the units need now.</summary>
    public async Task<string[]> ListAsync(CancellationToken cancel)
    {
        if (machine.Files.Roster is null)
        {
            return [];
        }

        using var store = new ClusterStore(machine.Files, machine.Member.RootSocket, time, _patience);
        return await store.ListUploadsAsync(cancel);
    }

    /// <summary>Returns a line for each upload that no member gives. The rest of the cluster needs its backup all the same.</summary>
    public async Task<string[]> SaveAsync(IEnumerable<string> sums, string backup, CancellationToken cancel)
    {
        var missing = new List<string>();
        foreach (string sum in sums)
        {
            if (await TryProvideAsync(sum, cancel) is { } cause)
            {
                missing.Add($"sha256:{sum} ({cause})");
                continue;
            }

            var folder = Directory.CreateDirectory(Path.Combine(backup, Backup.UploadsFolder), PrivateFiles.DirectoryMode);
            string copy = Path.Combine(folder.FullName, sum);
            File.Copy(_store.PathOf(sum), copy);
            using var written = File.OpenHandle(copy, access: FileAccess.Write);
            RandomAccess.FlushToDisk(written);
        }

        return [.. missing];
    }

    /// <summary>Only adds files, so it does no harm if the restore fails later.</summary>
    public async Task RestoreAsync(Backup backup, CancellationToken cancel)
    {
        string folder = Path.Combine(backup.Location, Backup.UploadsFolder);
        foreach (string sum in PrivateFiles.List(folder).Where(FileStore.IsSum))
        {
            if (!await _store.TryUseAsync(sum, cancel))
            {
                await using var saved = File.OpenRead(Path.Combine(folder, sum));
                await _store.AddAsync(sum, saved, saved.Length, cancel);
            }
        }
    }

    private async Task<string?> TryProvideAsync(string sum, CancellationToken cancel)
    {
        try
        {
            if (!await _store.TryUseAsync(sum, cancel))
            {
                using var fleet = new FleetApiClient(machine.FleetSocket);
                await fleet.KeepFileAsync(sum, cancel);
            }

            return null;
        }
        catch (Exception failure) when (failure is UploadException or FleetApiException)
        {
            return failure.Message;
        }
    }
}
