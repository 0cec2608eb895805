using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Fetching;

/// <summary>The kinds of spare files, in the order in which they give way. A download and a tree can be made again from an upload.</summary>
public enum SpareKind
{
    Download,
    Tree,
    Upload,
}

/// <summary>A file or tree that no present unit needs.</summary>
/// <param name="Remove">Does nothing if the file was used since it was listed.</param>
public sealed record SpareFile(SpareKind Kind, long Length, Action Remove);

internal readonly record struct DiskSize(long Total, long Free);

/// <summary>Removes a machine's old downloads and uploads when their disk runs short.</summary>
public sealed class DiskSpace
{
    /// <summary>The space that stays free, because etcd often shares the disk, and stops when that is full.</summary>
    internal const long Reserve = 128 << 20;

    /// <summary>A transfer asks for this much in advance, so that not each of its writes lists the spare files.</summary>
    internal const long Step = 8 << 20;

    internal static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly List<(string Directory, Func<CancellationToken, Task<SpareFile[]>> List)> _owners = [];

    public LoopProgress Progress { get; } = new();

    internal Func<string, DiskSize> Measure { get; init; } = directory =>
    {
        var drive = new DriveInfo(directory);
        return new(drive.TotalSize, drive.AvailableFreeSpace);
    };

    /// <summary>Adds a directory with spare files. All are added before the first transfer.</summary>
    /// <param name="list">Returns the spare files, the least useful first.</param>
    public void Add(string directory, Func<CancellationToken, Task<SpareFile[]>> list) => _owners.Add((directory, list));

    /// <summary>Frees the bytes beside the reserve. If all spare files together are too few, none is removed.</summary>
    internal Task MakeRoomAsync(string directory, long bytes, CancellationToken cancel) =>
        FreeAsync(directory, wanted: bytes + Reserve, atLeast: bytes + Reserve, cancel);

    /// <summary>
    /// Returns a function that a transfer calls before it writes that many bytes. The transfer may use the reserve if nothing else is
    /// left, because a unit waits for it.
    /// </summary>
    internal Func<long, Task> BeginTransfer(string directory, CancellationToken cancel)
    {
        long granted = 0;
        return bytes =>
        {
            granted -= bytes;
            if (granted >= 0)
            {
                return Task.CompletedTask;
            }

            granted = Step;
            return FreeAsync(directory, wanted: bytes + Step + Reserve, atLeast: bytes, cancel);
        };
    }

    /// <summary>Restores the reserve when other programs fill the disk.</summary>
    internal async Task RunAsync(TimeProvider time, CancellationToken cancel)
    {
        while (true)
        {
            await Task.Delay(Interval, time, cancel);
            using var pass = Progress.BeginPass();
            foreach (var (directory, _) in _owners)
            {
                await FreeAsync(directory, wanted: Reserve, atLeast: 0, cancel);
            }
        }
    }

    /// <summary>Removes spare files until <paramref name="wanted"/> bytes are free, unless not even the least can be reached.</summary>
    private async Task FreeAsync(string directory, long wanted, long atLeast, CancellationToken cancel)
    {
        try
        {
            var disk = MeasureAt(directory);
            if (disk.Free >= wanted)
            {
                return;
            }

            var spare = await ListSpareAsync(disk, cancel);
            if (disk.Free + spare.Sum(file => file.Length) < atLeast)
            {
                return;
            }

            foreach (var file in spare.OrderBy(file => file.Kind))
            {
                file.Remove();
                if (MeasureAt(directory).Free >= wanted)
                {
                    return;
                }
            }
        }
        catch (Exception failure) when (Disk.IsFailure(failure))
        {
            // The write that needs the room, or the hourly cleaning, reports a broken disk with its path.
        }
    }

    /// <param name="path">It need not exist yet.</param>
    internal DiskSize MeasureAt(string path) => Measure(FindExisting(path));

    private static string FindExisting(string path) => Directory.Exists(path) ? path : FindExisting(Path.GetDirectoryName(path) ?? "/");

    /// <summary>Recognises the disk by its size, because the subvolumes of Btrfs share their space under different device numbers.</summary>
    private async Task<List<SpareFile>> ListSpareAsync(DiskSize disk, CancellationToken cancel)
    {
        var spare = new List<SpareFile>();
        foreach (var (directory, list) in _owners)
        {
            if (Directory.Exists(directory) && Measure(directory).Total == disk.Total)
            {
                spare.AddRange(await list(cancel));
            }
        }

        return spare;
    }
}
