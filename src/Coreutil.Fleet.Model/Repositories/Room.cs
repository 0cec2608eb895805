using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Repositories;

/// <summary>Keeps a reserve free on each disk, because the units and etcd may share it.</summary>
public static class Room
{
    private const long LargestReserve = 2L << 30;
    private const int ReservedPart = 20;

    /// <summary>A path that does not exist yet is judged by the directory in which it will be made.</summary>
    public static DriveInfo DriveOf(string path) => Directory.Exists(path) ? new(path) : DriveOf(Path.GetDirectoryName(path)!);

    public static string? FindLack(string path, long bytes)
    {
        var drive = DriveOf(path);
        long needed = bytes + ReserveOf(drive);
        return drive.AvailableFreeSpace >= needed
            ? null
            : $"{drive.Name} has {Resources.Size(drive.AvailableFreeSpace)} free, and this needs {Resources.Size(needed)}: make room there";
    }

    public static void Require(string path, long bytes)
    {
        if (FindLack(path, bytes) is { } lack)
        {
            throw new IOException(lack);
        }
    }

    /// <summary>For work under way, because others write to the disk too.</summary>
    public static string? FindDanger(string path)
    {
        var drive = DriveOf(path);
        return drive.AvailableFreeSpace < ReserveOf(drive) / 2 ? $"the disk of {drive.Name} is almost full: make room there" : null;
    }

    private static long ReserveOf(DriveInfo drive) => Math.Min(drive.TotalSize / ReservedPart, LargestReserve);
}
