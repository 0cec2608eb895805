using Coreutil.Core.Linux;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Machines;

/// <summary>
/// Measures the writable disks of this machine. It takes all local ones, so it needs to ask neither a container engine nor etcd nor a
/// unit where they keep their files.
/// </summary>
/// <param name="directories">Their file systems count whatever their types are.</param>
public sealed class MountedDisks(params string[] directories)
{
    private const int MostDisks = 16;
    private static readonly string[] _localTypes = ["bcachefs", "btrfs", "ext2", "ext3", "ext4", "f2fs", "xfs", "zfs"];
    private static readonly string[] _usualDirectories = ["/", "/var/lib/containers", "/var/lib/docker", "/var/lib/etcd", "/var/log"];

    /// <summary>Returns the fullest disk first. A disk that hangs blocks the call.</summary>
    public DiskUse[] Measure()
    {
        var disks = Select(SmallFile.TryReadText(MountEntry.OwnTable) ?? "").Select(Measure).OfType<DiskUse>();
        return [.. disks.OrderByDescending(disk => Math.Max(disk.Percent, disk.InodePercent)).Take(MostDisks)];
    }

    /// <summary>Returns one mount point for each device, from the text of proc_pid_mountinfo(5).</summary>
    internal IEnumerable<string> Select(string mountInfo)
    {
        // A later mount hides an earlier one at the same point.
        var visible = MountEntry.Parse(mountInfo).Reverse().DistinctBy(mount => mount.Point);
        var mounts = visible.OrderBy(mount => mount.Point.Length).ToList();
        var named = directories.Concat(_usualDirectories).Select(path => mounts.FindLast(mount => mount.Contains(path))).ToHashSet();
        var chosen = mounts.Where(mount => mount.IsWritable && (IsLocalDisk(mount) || named.Contains(mount)));
        return chosen.DistinctBy(mount => mount.Device).Select(mount => mount.Point);
    }

    private static DiskUse? Measure(string path)
    {
        if (LibC.ReadFileSystem(path, out var counts) != 0 || counts.Blocks == 0)
        {
            return null;
        }

        int percent = PercentOf(counts.Blocks - counts.FreeBlocks, counts.AvailableBlocks);
        int inodePercent = PercentOf(counts.Inodes - counts.FreeInodes, counts.FreeInodes);
        return new(path, counts.Blocks * counts.FragmentSize, percent, inodePercent);
    }

    private static int PercentOf(double used, double available) => used <= 0 ? 0 : (int)Math.Ceiling(100 * used / (used + available));

    /// <summary>The mounts below /run are removable media, or belong to containers and their hosts.</summary>
    private static bool IsLocalDisk(MountEntry mount) =>
        _localTypes.Contains(mount.Type) && !mount.Point.StartsWith("/run/", StringComparison.Ordinal);
}
