using System.Globalization;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Previews;

/// <summary>
/// Creates volumes and directories with an identity, and deletes only what still has it. That is a label for a volume, and the time of
/// birth for a directory. So whatever somebody has put there under the same name stays.
/// </summary>
/// <param name="root">Stands before each directory.</param>
public sealed class OwnedPlaces(Func<EngineClient> useEngine, string machineId, TimeProvider time, string root = "")
{
    private const string Label = "fleet-preview";

    /// <summary>Returns the identity, for a directory with the number of its new parents. Null: the place exists already.</summary>
    public async Task<string?> CreateAsync(DataPlace place, string previewId, CancellationToken cancel)
    {
        if (place.Kind == DataKind.Volume)
        {
            bool exists = await HasVolumeAsync(place, $"name={place.Name}", cancel);
            if (exists)
            {
                return null;
            }

            await useEngine().RunAsync(["volume", "create", $"--label={Label}={previewId}", "--", place.Name], cancel);
            return previewId;
        }

        string[] paths = PathsOf(place);
        if (paths.Any(Path.Exists))
        {
            return null;
        }

        int newParents = ParentsOf(paths[0]).Count(parent => !Path.Exists(parent));
        Disk.CreatePublic(paths[0]);
        return $"{PlaceIdentity.Of(paths[0])}+{newParents}";
    }

    /// <summary>Returns an identity that also fits the download of a restore. A volume keeps its label through that.</summary>
    public string AddDownload(DataPlace place, string identity)
    {
        if (place.Kind == DataKind.Volume || identity.Split('+') is not [var births, var newParents])
        {
            return identity;
        }

        var downloads = PathsOf(place).Select(path => PlaceIdentity.Of(Installing.StagedOf(path))?.ToString()).OfType<string>();
        return $"{string.Join(',', births.Split(',').Union(downloads))}+{newParents}";
    }

    /// <summary>Returns the identity of a place that is set aside, which has no new parents.</summary>
    public static string WithoutParents(string identity) => identity.Split('+') is [var births, _] ? $"{births}+0" : identity;

    /// <summary>Returns false if the place is gone or is another one, or if a foreign container has it.</summary>
    /// <exception cref="IOException">It cannot be deleted at present.</exception>
    public Task<bool> DeleteAsync(DataPlace place, string identity, CancellationToken cancel) => place.Kind == DataKind.Volume
        ? ClearVolumeAsync(place, identity, aside: null, cancel)
        : ClearDirectoryAsync(place, identity, aside: null, cancel);

    /// <summary>Like <see cref="DeleteAsync"/>, but the files go to another place. A second call finishes an interrupted one.</summary>
    public Task<bool> SetAsideAsync(DataPlace place, string identity, DataPlace aside, CancellationToken cancel) =>
        place.Kind == DataKind.Volume
            ? ClearVolumeAsync(place, identity, aside, cancel)
            : ClearDirectoryAsync(place, identity, aside, cancel);

    private async Task<bool> ClearDirectoryAsync(DataPlace place, string identity, DataPlace? aside, CancellationToken cancel)
    {
        var tools = new FileTools(time, cancel);
        string[] paths = PathsOf(place);
        string? path = Array.Find(paths, IsDirectory);
        if (path is null || identity.Split('+') is not [var births, var newParents] || !IsOwn(path, births))
        {
            return false;
        }

        RefuseMounts(await tools.ResolveAsync(path));
        await DeleteBesideAsync(path, births, tools);
        if (Path.Exists(paths[0]) && File.ResolveLinkTarget(paths[0], returnFinalTarget: false)?.FullName == path)
        {
            File.Delete(paths[0]);
        }

        await (aside is null ? tools.RemoveAsync(path) : tools.MoveAsync(path, PathsOf(aside)[Array.IndexOf(paths, path)]));
        var parents = paths.SelectMany(one => ParentsOf(one).Take(int.Parse(newParents, CultureInfo.InvariantCulture)));
        foreach (string parent in parents.Where(one => IsDirectory(one) && !Directory.EnumerateFileSystemEntries(one).Any()))
        {
            Directory.Delete(parent);
        }

        return true;
    }

    /// <summary>Deletes what restores have left beside the directory. Files that one has set aside stay, unless they were ours.</summary>
    private static async Task DeleteBesideAsync(string path, string births, FileTools tools)
    {
        string side = FileTools.SideOf(path);
        if (!IsDirectory(side))
        {
            return;
        }

        RefuseMounts(await tools.ResolveAsync(side));
        var own = FileTools.ListAside(path).Where(aside => IsDirectory(aside) && IsOwn(aside, births)).Select(one => Path.GetFileName(one));
        await tools.RemoveBesideAsync(path, [.. own, DataWork.Scratch, DataWork.Staged, DataWork.StagedList]);
        if (!Directory.EnumerateFileSystemEntries(side).Any())
        {
            Directory.Delete(side);
        }
    }

    private static bool IsOwn(string path, string births) => PlaceIdentity.Of(path) is { } found && births.Split(',').Any(found.Matches);

    private static bool IsDirectory(string path) => new DirectoryInfo(path) is { Exists: true, LinkTarget: null };

    private static string[] ParentsOf(string path) => Path.GetDirectoryName(path) is { } parent ? [parent, .. ParentsOf(parent)] : [];

    /// <summary>Neither rm nor an engine notices a bind mount from the same file system.</summary>
    private static void RefuseMounts(string path)
    {
        if (MountEntry.Read().FirstOrDefault(mount => FileTools.IsIn(mount.Point, path)) is { Point: var point })
        {
            throw new IOException($"{point} is a mount point: unmount it");
        }
    }

    /// <summary>For <c>DynamicUser=</c>, systemd moves /var/lib/NAME into private/, and leaves a link (systemd.exec(5)).</summary>
    private string[] PathsOf(DataPlace place) =>
        [root + place.HostPath, root + place.HostPath!.Insert(place.HostPath.IndexOf('/', "/var/".Length), "/private")];

    private async Task<bool> HasVolumeAsync(DataPlace place, string filter, CancellationToken cancel) =>
        (await useEngine().RunAsync(["volume", "ls", "-q", $"--filter={filter}"], cancel)).Contains(place.Name);

    private async Task<bool> ClearVolumeAsync(DataPlace place, string identity, DataPlace? aside, CancellationToken cancel)
    {
        if (!await HasVolumeAsync(place, $"label={Label}={identity}", cancel))
        {
            return false;
        }

        var (engine, name) = (useEngine(), place.Name);
        string[] listUsers = ["ps", "--all", "-q", $"--filter=volume={name}"];
        string[] leftovers = await engine.RunAsync([.. listUsers, $"--filter=label={EngineCare.LabelOf(machineId)}"], cancel);
        if ((await engine.RunAsync(listUsers, cancel)).Except(leftovers).Any())
        {
            return false;
        }

        if (leftovers.Length > 0)
        {
            await engine.RunAsync(["rm", "--force", .. leftovers], cancel);
        }

        string files = await FindMountPointAsync(place, cancel);
        RefuseMounts(files);
        if (aside is not null)
        {
            await MoveFilesAsync(files, aside, identity, cancel);
        }

        await engine.ForTransfer().RunAsync(["volume", "rm", "--", name], cancel);
        return true;
    }

    /// <summary>No engine renames a volume, so its directory takes the place of that of a new one.</summary>
    private async Task MoveFilesAsync(string files, DataPlace volume, string previewId, CancellationToken cancel)
    {
        await CreateAsync(volume, previewId, cancel);
        string target = await FindMountPointAsync(volume, cancel);
        if (Directory.Exists(files) && !Directory.EnumerateFileSystemEntries(target).Any())
        {
            await new FileTools(time, cancel).MoveAsync(files, target);
        }

        Directory.CreateDirectory(files);
    }

    private async Task<string> FindMountPointAsync(DataPlace volume, CancellationToken cancel) =>
        string.Concat(await useEngine().RunAsync(["volume", "inspect", "--format={{.Mountpoint}}", "--", volume.Name], cancel));
}
