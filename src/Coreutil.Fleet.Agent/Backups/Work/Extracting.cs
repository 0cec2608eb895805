using Coreutil.Core.Files;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Fetches one file or directory of a snapshot into a directory of this machine. It replaces no file.</summary>
/// <param name="files">Has no cancellation, so that an aborted task still cleans up.</param>
internal sealed class Extracting(DataTask task, Restic restic, FileTools files)
{
    private readonly string _path = Path.GetFullPath(task.Options.Path!, "/").TrimEnd('/');

    public async Task<DataResult> RunAsync()
    {
        string into = await files.ResolveAsync(Path.TrimEndingDirectorySeparator(Path.GetFullPath(task.Options.Into!)));
        string destination = Path.Combine(into, Path.GetFileName(_path));
        if (Path.Exists(destination))
        {
            throw new IOException($"{destination} exists already: choose another directory with --into");
        }

        var choice = await SnapshotChoice.MakeAsync(task, restic);
        string side = FileTools.SideOf(destination);
        string scratch = Path.Combine(side, DataWork.Scratch);
        var reader = new SnapshotReader(choice.Restic, choice.Snapshot, scratch, files);
        string[] candidates = ListCandidates(await ReadEntriesAsync(reader, choice.Restic));
        Directory.CreateDirectory(into, Disk.Private);
        await files.CreateSideAsync(destination);
        try
        {
            await files.RemoveBesideAsync(destination, DataWork.Scratch);
            await choice.Restic.RestoreAsync(choice.Snapshot, scratch, makesHoles: false, candidates);
            string found = ChooseFound(Array.FindAll(candidates, candidate => Path.Exists(scratch + candidate)), choice.Snapshot);
            Directory.Move(Path.Join(await reader.LocateAsync(Path.GetDirectoryName(found)!), Path.GetFileName(found)), destination);
            Durable.SyncFileSystemOf(into);
        }
        finally
        {
            await files.RemoveBesideAsync(destination, DataWork.Scratch);
            await files.RunAsync("rmdir", "--ignore-fail-on-non-empty", side, Path.GetDirectoryName(side)!);
        }

        return new() { Snapshot = choice.Snapshot, Warnings = choice.Warnings };
    }

    /// <summary>A damaged snapshot may lack just its manifest. Its files are then where a copy or the live data would have them.</summary>
    private async Task<ManifestEntry[]> ReadEntriesAsync(SnapshotReader reader, Restic repository)
    {
        try
        {
            return (await reader.ReadManifestAsync()).Entries;
        }
        catch (IOException) when (repository.Errors.MentionsDamage)
        {
            return
            [
                .. from key in task.Data
                   let copied = new ManifestEntry(key, ManifestEntry.PathOfCopy(key), Files: 0, Bytes: 0)
                   from path in copied.ListRoots().Prepend(copied.Path)
                   select copied with { Path = path },
            ];
        }
    }

    /// <summary>An absolute path is one of the machine or the container. A relative one may lie in each volume and directory.</summary>
    private string[] ListCandidates(ManifestEntry[] entries)
    {
        bool isRelative = !task.Options.Path!.StartsWith('/');
        var mounts = (task.Bounds.Container?.Mounts ?? []).ToLookup(mount => mount.Value, mount => mount.Key);
        var candidates =
            from entry in entries
            from root in isRelative ? [""] : mounts[entry.Data].Concat(entry.ListRoots())
            where FileTools.IsIn(_path, root)
            select Path.Combine("/", entry.Path) + _path[root.Length..];
        var tops = entries.Select(one => mounts[one.Data].FirstOrDefault() ?? DataPlace.Parse(one.Data).HostPath ?? one.Data);
        return candidates.Distinct().ToArray() is [_, ..] some
            ? some
            : throw new IOException($"the snapshot has only {string.Join(" and ", tops.Distinct())}: name a path in there");
    }

    private string ChooseFound(string[] found, DataSnapshot snapshot) => found switch
    {
        [var only] => only,
        [] => throw new IOException($"the snapshot {snapshot.Id} lacks {task.Options.Path}: check the name, or try an earlier --snapshot"),
        _ => throw new IOException($"several directories of the unit have {task.Options.Path}: give its absolute path"),
    };
}
