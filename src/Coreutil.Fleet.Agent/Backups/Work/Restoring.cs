using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Repositories;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Reads a snapshot into an empty directory, and compares it with its manifest. It never touches the unit's own files.</summary>
internal sealed class Restoring(WorkOrder order, Restic restic, FileTools files)
{
    /// <summary>A small file takes a whole block.</summary>
    private const int RoomPerFile = 4096;

    private readonly DataTask _task = order.Task;
    private readonly string _scratch = Path.Combine(FileTools.SideOf(order.Paths[0]), DataWork.Scratch);

    public async Task<DataResult> RunAsync()
    {
        if (_task.Action != DataAction.Verify && order.Paths.Select(FileTools.WhyFixed).OfType<string>().FirstOrDefault() is { } mounted)
        {
            throw new IOException(mounted);
        }

        var snapshot = Choose(await restic.OpenAsync(mayCreate: false));

        // restic makes a hole of all zeros, also of the room that a database has reserved. So only data that needs holes gets them.
        bool makesHoles = snapshot.Holes > snapshot.Bytes / 2 && await restic.CanMakeHolesAsync();
        long bytes = makesHoles ? snapshot.Bytes - snapshot.Holes : snapshot.Bytes;
        Room.Require(_scratch, bytes + (snapshot.Files * RoomPerFile));
        var manifest = _task.Action == DataAction.Check
            ? Manifest.Parse(await restic.ReadAsync(snapshot, Manifest.FileName))
            : await DownloadAsync(snapshot, makesHoles);
        var entries = manifest.Match(_task.Data);
        if (_task.Action == DataAction.Download)
        {
            await StageAsync(entries);
        }

        return new() { Snapshot = snapshot, Warnings = [.. FindWarnings(manifest, entries)] };
    }

    private DataSnapshot Choose(DataSnapshot[] snapshots)
    {
        string unit = _task.Source ?? _task.Unit;
        if (_task.Snapshot is not { } id)
        {
            return snapshots.FirstOrDefault() ?? throw new IOException($"{unit} has no snapshot: run 'fleetctl data backup {unit}'");
        }

        return Array.Find(snapshots, snapshot => snapshot.Id == SnapshotList.Shorten(id))
            ?? throw new IOException($"the repository that this machine sees has no snapshot {id}: see 'fleetctl data list {unit}'");
    }

    private async Task<Manifest> DownloadAsync(DataSnapshot snapshot, bool makesHoles)
    {
        await files.CreateSideAsync(order.Paths[0]);
        await restic.RestoreAsync(snapshot, _scratch, makesHoles);
        var manifest = Manifest.Parse(await File.ReadAllTextAsync(await LocateAsync(Manifest.FileName)));
        foreach (var entry in manifest.Entries)
        {
            var found = await files.CountAsync(await LocateAsync(entry.Path));
            if (manifest.IsExact && (found.Files, found.Bytes) != (entry.Files, entry.Bytes))
            {
                throw new IOException(
                    $"the snapshot {snapshot.Id} has {found.Files} files with {found.Bytes} bytes of {entry.Data}, and its manifest says "
                    + $"{entry.Files} with {entry.Bytes}: choose another one with --snapshot");
            }
        }

        return manifest;
    }

    /// <summary>Whoever has the password can write a manifest, so its paths must not lead out of the download.</summary>
    private async Task<string> LocateAsync(string inSnapshot)
    {
        string path = Path.Join(_scratch, inSnapshot.TrimStart('/'));
        bool isInside = Path.Exists(path) && !path.Split('/').Contains("..") && await files.ResolveAsync(path) == path;
        return isInside ? path : throw new IOException($"the snapshot lacks {inSnapshot}: choose another one with --snapshot");
    }

    /// <summary>Puts each directory on the disk of its destination, so that the installation only renames.</summary>
    private async Task StageAsync(ManifestEntry?[] entries)
    {
        var identities = new Dictionary<string, string>();
        foreach (var (key, path, entry) in _task.Data.Zip(order.Paths, entries).Where(place => place.Third is not null))
        {
            string side = await files.CreateSideAsync(path);
            string staged = Path.Combine(side, DataWork.Staged);
            await files.MoveAsync(await LocateAsync(entry!.Path), staged, entry.Bytes);
            Disk.SyncFileSystemOf(side);
            identities[key] = (await files.IdentifyAsync(staged))!;
        }

        new CopyMark(Generation: 0, identities).Write(Installing.ListOf(order));
    }

    private IEnumerable<string> FindWarnings(Manifest manifest, ManifestEntry?[] entries)
    {
        foreach (string key in _task.Data.Where((_, index) => entries[index] is null))
        {
            yield return $"the snapshot lacks {key}, so that is not restored";
        }

        if (manifest.Image is { } image && image != _task.Image)
        {
            yield return $"the snapshot was written by another image, {image}";
        }

        if (manifest.Architecture != MachineEngine.Processor)
        {
            yield return $"the snapshot was written on {manifest.Architecture}, and this machine has {MachineEngine.Processor}";
        }
    }
}
