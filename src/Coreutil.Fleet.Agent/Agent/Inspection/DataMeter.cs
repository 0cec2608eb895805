using System.IO.Enumeration;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>Looks at the files in a volume or directory of this machine.</summary>
/// <param name="findEngine">Returns null if the machine has no container engine.</param>
public sealed class DataMeter(Func<EngineClient?> findEngine)
{
    // The unit controls the links, so they could lead anywhere.
    private static readonly EnumerationOptions _walk = new()
    {
        RecurseSubdirectories = true,
        AttributesToSkip = FileAttributes.ReparsePoint,
        IgnoreInaccessible = false,
    };

    /// <summary>Returns null if the data is missing, cannot be read, or takes longer than the token allows.</summary>
    public async Task<long?> MeasureAsync(DataPlace place, CancellationToken cancel)
    {
        try
        {
            // A network file system can block the walk for ever.
            string? path = await FindPathAsync(place, cancel);
            return path is null ? null : await Task.Run(() => Sum(path, cancel), cancel).WaitAsync(cancel);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Returns the size of each earlier copy beside the data, by its path. Null: there is none, or it cannot be told.</summary>
    public async Task<Dictionary<string, long?>?> MeasureAsideAsync(DataPlace place, CancellationToken cancel)
    {
        var sizes = new Dictionary<string, long?>();
        try
        {
            string? path = await FindPathAsync(place, cancel);
            foreach (string aside in path is null ? [] : await Task.Run(() => ListAside(path), cancel).WaitAsync(cancel))
            {
                sizes[aside] = await MeasureAsync(new(DataKind.Path, aside), cancel);
            }

            return sizes.Count > 0 ? sizes : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            return null;
        }

        // DynamicUser= moves restored files to /var/lib/private, so both ends of a link can have earlier copies.
        static string[] ListAside(string path) => new FileInfo(path) is { LinkTarget: not null } link
            ? [.. FileTools.ListAside(path), .. FileTools.ListAside(link.ResolveLinkTarget(true)!.FullName.TrimEnd('/'))]
            : FileTools.ListAside(path);
    }

    /// <summary>Returns false for a missing or empty place, and null if this process cannot tell.</summary>
    public async Task<bool?> HasFilesAsync(DataPlace place, CancellationToken cancel)
    {
        // The manager of a user keeps its state directories elsewhere.
        if (place.Kind == DataKind.StateDirectory && !Environment.IsPrivilegedProcess)
        {
            return null;
        }

        try
        {
            bool lacksVolume = place.Kind == DataKind.Volume && findEngine() is { } engine
                && !(await engine.RunAsync(["volume", "ls", "--quiet"], cancel)).Contains(place.Name);
            if (lacksVolume)
            {
                return false;
            }

            string? path = await FindPathAsync(place, cancel);
            return path is null ? null : await Task.Run(() => HasFiles(path, place), cancel).WaitAsync(cancel);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>With <c>DynamicUser=</c>, only the unit's first start links the directory into <c>/var/lib</c>.</summary>
    private static bool HasFiles(string path, DataPlace place) =>
        FileTools.HasFiles(path) || (place.Kind == DataKind.StateDirectory && FileTools.HasFiles($"/var/lib/private/{place.Name}"));

    private static long Sum(string path, CancellationToken cancel)
    {
        if (File.Exists(path))
        {
            return new FileInfo(path).Length;
        }

        long sum = 0;
        foreach (long length in new FileSystemEnumerable<long>(path, (ref entry) => entry.IsDirectory ? 0 : entry.Length, _walk))
        {
            cancel.ThrowIfCancellationRequested();
            sum += length;
        }

        return sum;
    }

    private async Task<string?> FindPathAsync(DataPlace place, CancellationToken cancel)
    {
        cancel.ThrowIfCancellationRequested();
        if (place.Kind == DataKind.Volume && findEngine() is { } engine)
        {
            string[] lines = await engine.RunAsync(["volume", "inspect", "--format", "{{.Mountpoint}}", "--", place.Name], cancel);
            return lines.FirstOrDefault();
        }

        return place.HostPath;
    }
}
