using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Backups;

/// <summary>Finds the files of volumes and directories on this machine.</summary>
internal sealed class DataLocator(Func<EngineClient> useEngine, LastingVolumes? imageVolumes, TimeProvider time)
{
    private static readonly TimeSpan _lookTimeout = TimeSpan.FromSeconds(10);

    /// <param name="creates">A missing volume is made.</param>
    public async Task<string> LocateAsync(DataPlace place, bool creates, CancellationToken cancel)
    {
        if (place.Kind != DataKind.Volume)
        {
            return place.HostPath ?? place.Name;
        }

        if (creates && !await HasVolumeAsync(place.Name, cancel))
        {
            await useEngine().RunAsync(["volume", "create", "--", place.Name], cancel);
        }

        const string Format = "{{.Driver}} {{len .Options}} {{.Mountpoint}}";
        string[] lines = await useEngine().RunAsync(["volume", "inspect", "--format", Format, "--", place.Name], cancel);
        return lines.FirstOrDefault("").Split(' ', 3) is ["local", "0", ['/', ..] path]
            ? path
            : throw new IOException($"{place} has a driver or options of its own, so fleet cannot reach its files: use a plain volume");
    }

    /// <inheritdoc cref="WorkOrder.ImageVolumes"/>
    public async Task<Dictionary<string, string?>> ListImageVolumesAsync(DataTask task, CancellationToken cancel)
    {
        var found = new Dictionary<string, string?>();
        if (task.Bounds.Container is not { Image: { } image } container)
        {
            return found;
        }

        foreach (string path in (await ReadDeclaredAsync(image, cancel)).Except(container.Mounts.Keys))
        {
            string? name = container.DiscardsVolumes ? null : imageVolumes?.FindLast(task.Unit, path);
            found[path] = name is null ? null : await FindAsync(new(DataKind.Volume, name), cancel);
        }

        return found;
    }

    /// <inheritdoc cref="IDataWorker.LookAsync"/>
    public async Task<PlaceSight?> LookAsync(DataPlace place, CancellationToken cancel)
    {
        using var deadline = new Deadline(_lookTimeout, time, cancel);
        var limit = deadline.Token;
        try
        {
            // A network file system can block for ever.
            return await Task.Run(ReadAsync, limit).WaitAsync(limit);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure) || deadline.HasPassed)
        {
            return null;
        }

        async Task<PlaceSight> ReadAsync()
        {
            // With DynamicUser=, only the unit's next start may link the directory into /var/lib.
            string? ofDynamicUser = place.Kind == DataKind.StateDirectory ? $"/var/lib/private/{place.Name}" : null;
            string?[] paths = [await FindAsync(place, limit), ofDynamicUser];
            return Array.Find(paths, FileTools.Exists) is { } path
                ? new(PlaceIdentity.Of(path), FileTools.HasFiles(path)) { Path = path }
                : new(Identity: null, HasFiles: false) { Path = place.HostPath };
        }
    }

    /// <inheritdoc cref="IDataWorker.SyncAsync"/>
    public async Task SyncAsync(DataPlace[] places, CancellationToken cancel)
    {
        string[] volumes = [.. places.Where(place => place.Kind == DataKind.Volume).Select(place => place.Name)];
        string[] paths = [.. places.Select(place => place.HostPath).OfType<string>(), .. await FindMountPointsAsync(volumes, cancel)];
        await Task.Run(() => Durable.SyncFileSystemsOf(paths), cancel).WaitAsync(cancel);
    }

    /// <summary>If the engine cannot tell, its usual directory stands in.</summary>
    private async Task<string[]> FindMountPointsAsync(string[] volumes, CancellationToken cancel)
    {
        if (volumes.Length == 0)
        {
            return [];
        }

        try
        {
            return await useEngine().RunAsync(["volume", "inspect", "--format={{.Mountpoint}}", "--", .. volumes], cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            return ["/var/lib/docker", "/var/lib/containers"];
        }
    }

    /// <summary>Returns null for a volume that does not exist.</summary>
    private async Task<string?> FindAsync(DataPlace place, CancellationToken cancel) =>
        place.Kind == DataKind.Volume && await HasVolumeAsync(place.Name, cancel)
            ? await LocateAsync(place, creates: false, cancel)
            : place.HostPath;

    private async Task<bool> HasVolumeAsync(string name, CancellationToken cancel) =>
        (await useEngine().RunAsync(["volume", "ls", "-q"], cancel)).Contains(name);

    private async Task<IEnumerable<string>> ReadDeclaredAsync(string image, CancellationToken cancel)
    {
        const string Format = "{{range $path, $_ := .Config.Volumes}}{{println $path}}{{end}}";
        try
        {
            string[] lines = await useEngine().RunAsync(["image", "inspect", "--format", Format, "--", image], cancel);
            return lines.Where(line => line.StartsWith('/')).Select(line => line.TrimEnd('/'));
        }
        catch (IOException)
        {
            // The image of an unloaded unit may be gone, and its named data still needs the backup.
            return [];
        }
    }
}
