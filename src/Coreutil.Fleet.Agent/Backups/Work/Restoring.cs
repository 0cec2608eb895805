using Coreutil.Core.Files;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Checks, verifies or downloads a snapshot. Only a restore in place touches the unit's own files.</summary>
internal sealed class Restoring(WorkOrder order, Restic restic, FileTools files)
{
    private readonly DataTask _task = order.Task;
    private readonly string _scratch = Path.Combine(FileTools.SideOf(order.Paths[0]), DataWork.Scratch);

    public StoreCare Care { get; init; } = StoreCare.For(order.Task, restic);

    public async Task<DataResult> RunAsync()
    {
        var displaced = _task.Action == DataAction.Verify ? [] : CheckDestination();
        var choice = await SnapshotChoice.MakeAsync(_task, restic);
        var reader = new SnapshotReader(choice.Restic, choice.Snapshot, _scratch, files);
        var manifest = await Care.NotingDamageAsync(() => ReadAsync(reader, choice));
        var entries = manifest.Match(_task);
        string[] detached = _task.Action == DataAction.Download ? await StageAsync(reader, entries, choice.LastGeneration) : [];
        string[] warnings = [.. choice.Warnings, .. FindWarnings(manifest, entries), .. detached, .. displaced];
        var omissions = manifest.Omissions ?? (_task.Action == DataAction.Verify ? await new Omissions(order, files).FindAsync() : []);
        return Omissions.AddTo(new() { Snapshot = choice.Snapshot, Warnings = warnings }, omissions);
    }

    /// <summary>Returns a warning for each directory whose files only <c>--force</c> lets the installation set aside.</summary>
    private string[] CheckDestination()
    {
        if (order.Paths.Select(FileTools.WhyFixed).OfType<string>().FirstOrDefault() is { } mounted)
        {
            throw new IOException(mounted);
        }

        // The mark knows an older copy also if the registry has forgotten it.
        var known = CopyMark.Find(order)?.Identities;
        var unknown = new List<string>();
        foreach (var (key, path) in _task.Data.Zip(order.Paths).Where(place => _task.Bounds.NewData.Contains(place.First)))
        {
            if (FileTools.HasFiles(path) && PlaceIdentity.Of(path)?.Matches(known?.GetValueOrDefault(key)) != true)
            {
                unknown.Add($"{path} has files that fleet does not know");
            }
        }

        string advice = $"choose another machine, or give --force to 'fleetctl data move' or 'restore' of {_task.Unit} alone, "
            + "which sets them aside";
        return _task.Bounds.IsGuarded && unknown.Count > 0
            ? throw new IOException($"{string.Join(", and ", unknown)}: {advice}")
            : [.. unknown.Select(text => $"{text}: they are set aside, but are no copy of the unit's data, so do not just delete them")];
    }

    private async Task<Manifest> ReadAsync(SnapshotReader reader, SnapshotChoice choice)
    {
        bool isInPlace = _task.Options.IsInPlace;
        string[] replaced = isInPlace ? ListReplaced(await reader.ReadManifestAsync()) : [];
        string? lack = FileTools.FindLackOfRoom(order.Paths, await reader.EstimateRoomAsync() - await CountFreedAsync(replaced));
        if (lack is not null && _task.Action != DataAction.Verify)
        {
            bool couldFree = _task.Action == DataAction.Download && !isInPlace && order.Paths.Any(FileTools.HasFiles);
            throw new IOException(couldFree ? $"{lack}, or give up the present files with 'fleetctl data restore --in-place'" : lack);
        }

        if (lack is not null || (_task.Action == DataAction.Check && isInPlace))
        {
            return await reader.ReadThroughAsync();
        }

        if (_task.Action == DataAction.Check)
        {
            // A named snapshot comes from the move's first backup, which has checked the store.
            if (_task.Snapshot is null && choice.Restic == restic)
            {
                await Care.RequireWholeAsync(choice.Snapshot);
            }

            return await reader.ReadManifestAsync();
        }

        await files.CreateSideAsync(order.Paths[0]);
        await Task.WhenAll(replaced.Select(path => files.RemoveAsync(path)));
        return await reader.DownloadAsync();
    }

    private string[] ListReplaced(Manifest manifest) =>
        [.. order.Paths.Zip(manifest.Match(_task)).Where(pair => pair.Second is not null).Select(pair => pair.First).Where(Path.Exists)];

    /// <summary>Only the files on the disk of the download make room for it.</summary>
    private async Task<long> CountFreedAsync(string[] replaced)
    {
        var beside = replaced.Where(path => FileTools.MountOf(path)?.Device == FileTools.MountOf(_scratch)?.Device);
        return (await Task.WhenAll(beside.Select(files.CountAsync))).Sum(tally => tally.Allocated);
    }

    /// <summary>Puts each directory on the disk of its destination, so that the installation only renames. Returns the warnings.</summary>
    private async Task<string[]> StageAsync(SnapshotReader reader, ManifestEntry?[] entries, int lastGeneration)
    {
        var identities = new Dictionary<string, string>();
        var warnings = new List<string>();
        var detaching = new Detaching(order, entries, files);
        foreach (var (key, path, entry) in _task.Data.Zip(order.Paths, entries).Where(place => place.Third is not null))
        {
            string side = await files.CreateSideAsync(path);
            string staged = Path.Combine(side, DataWork.Staged);
            string tree = await reader.LocateAsync(entry!.Path);
            warnings.AddRange(await detaching.RunAsync(entry, tree));
            await files.MoveAsync(tree, staged);
            Durable.SyncFileSystemOf(side);
            identities[key] = $"{PlaceIdentity.Of(staged)}";
        }

        int generation = _task.Source is null ? lastGeneration + 1 : 0;
        new CopyMark(generation, identities, _task.Owner.Cluster).Write(Installing.ListOf(order));
        return [.. warnings];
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
