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

    /// <summary>Returns false if the place is gone or is another one, or if a foreign container has it.</summary>
    /// <exception cref="IOException">It cannot be deleted at present.</exception>
    public async Task<bool> DeleteAsync(DataPlace place, string identity, CancellationToken cancel)
    {
        if (place.Kind == DataKind.Volume)
        {
            return await HasVolumeAsync(place, $"label={Label}={identity}", cancel) && await DeleteVolumeAsync(place.Name, cancel);
        }

        var tools = new FileTools(time, cancel);
        string[] paths = PathsOf(place);
        string? path = Array.Find(paths, IsDirectory);
        if (path is null || identity.Split('+') is not [var births, var newParents] || !IsOwn(path, births))
        {
            return false;
        }

        RefuseMounts(await tools.ResolveAsync(path));
        await DeleteBesideAsync(path, births, tools);
        bool isLinked = Path.Exists(paths[0]) && File.ResolveLinkTarget(paths[0], returnFinalTarget: false)?.FullName == path;
        await tools.RemoveAsync(isLinked ? paths : [path]);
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

    private async Task<bool> DeleteVolumeAsync(string name, CancellationToken cancel)
    {
        var engine = useEngine();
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

        RefuseMounts(string.Concat(await engine.RunAsync(["volume", "inspect", "--format={{.Mountpoint}}", "--", name], cancel)));
        await engine.ForTransfer().RunAsync(["volume", "rm", "--", name], cancel);
        return true;
    }
}
