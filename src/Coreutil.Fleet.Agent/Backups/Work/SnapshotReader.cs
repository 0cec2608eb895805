using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Reads one snapshot from the store, and compares it with its manifest.</summary>
/// <param name="scratch">The directory for a download.</param>
internal sealed class SnapshotReader(Restic restic, DataSnapshot snapshot, string scratch, FileTools files)
{
    /// <summary>A small file takes a whole block.</summary>
    private const int RoomPerFile = 4096;

    /// <summary>Returns the least room that a download takes. A guard ends one that turns out to need more.</summary>
    public async Task<long> EstimateRoomAsync()
    {
        long bytes = snapshot.Bytes - snapshot.Linked - (await MakesHolesAsync() ? snapshot.Holes : 0);
        return Math.Max(bytes, snapshot.Linked == 0 ? snapshot.Files * RoomPerFile : 0);
    }

    public async Task<Manifest> ReadManifestAsync() => Manifest.Parse(await restic.ReadAsync(snapshot, Manifest.FileName));

    public async Task<Manifest> DownloadAsync()
    {
        await restic.RestoreAsync(snapshot, scratch, await MakesHolesAsync());
        var manifest = Manifest.Parse(await File.ReadAllTextAsync(await LocateAsync(Manifest.FileName)));
        foreach (var entry in manifest.Entries)
        {
            var found = await files.CountAsync(await LocateAsync(entry.Path));
            Compare(manifest, entry, found.Files, found.Bytes);
        }

        return manifest;
    }

    /// <summary>Proves the content like a download, but needs no room.</summary>
    public async Task<Manifest> ReadThroughAsync()
    {
        var manifest = await ReadManifestAsync();
        await restic.ReadThroughAsync(snapshot);
        var found = manifest.Entries.Distinct().ToDictionary(entry => entry, _ => (Files: 0L, Bytes: 0L));
        await restic.ListFilesAsync(snapshot, (path, length) =>
        {
            foreach (var entry in manifest.Entries.Where(entry => FileTools.IsIn(path, Path.Combine("/", entry.Path))))
            {
                found[entry] = (found[entry].Files + 1, found[entry].Bytes + length);
            }
        });
        Array.ForEach(manifest.Entries, entry => Compare(manifest, entry, found[entry].Files, found[entry].Bytes));
        return manifest;
    }

    /// <summary>Whoever has the password can write a manifest, so its paths must not lead out of the download.</summary>
    public async Task<string> LocateAsync(string inSnapshot)
    {
        string path = Path.Join(scratch, inSnapshot.TrimStart('/'));
        bool isInside = Path.Exists(path) && !path.Split('/').Contains("..") && await files.ResolveAsync(path) == path;
        return isInside ? path : throw new IOException($"the snapshot lacks {inSnapshot}: choose another one with --snapshot");
    }

    /// <summary>restic makes a hole of all zeros, also of the room that a database has reserved. So only sparse data gets holes.</summary>
    private async Task<bool> MakesHolesAsync() =>
        snapshot.Holes > (snapshot.Bytes - snapshot.Linked) / 2 && await restic.CanMakeHolesAsync();

    private void Compare(Manifest manifest, ManifestEntry entry, long count, long bytes)
    {
        if (manifest.IsExact && (count, bytes) != (entry.Files, entry.Bytes))
        {
            throw new IOException(
                $"the snapshot {snapshot.Id} has {count} files with {bytes} bytes of {entry.Data}, and its manifest says "
                + $"{entry.Files} with {entry.Bytes}: choose another one with --snapshot");
        }
    }
}
