using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Mounts;

namespace Coreutil.Supervisor.Exec;

/// <summary>Gives the calling thread, and the program that it executes, a private view of the file systems.</summary>
internal static class PrivateMounts
{
    private const nuint ReadOnly = 1;
    private const nuint NoSetUser = 2;
    private const nuint NoDevices = 4;
    private const nuint NoPrograms = 8;
    private const nuint Remount = 0x20;
    private const nuint Bind = 0x1000;
    private const nuint Recursive = 0x4000;

    /// <summary>MS_SLAVE: later mounts of the host are visible here, but mounts made here are not visible anywhere else.</summary>
    private const nuint Slave = 0x80000;

    private const nint NewMounts = 0x20000;

    /// <summary>The options that must be repeated when another option of a mount changes, with their names in mountinfo.</summary>
    private static readonly (string Name, nuint Flag)[] _options =
        [("nosuid", NoSetUser), ("nodev", NoDevices), ("noexec", NoPrograms), ("noatime", 0x400), ("nodiratime", 0x800), ("relatime", 0x200000)];

    /// <summary>Returns false if this process may not do so, as in most containers.</summary>
    public static bool TryBegin() =>
        LibC.SystemCall(Abi.Current.UnshareCall, NewMounts, 0, 0, 0) == 0 && LibC.Mount("none", "/", "", Recursive | Slave, "") == 0;

    /// <summary>Makes the root directory of a service a mount, so that it can have its own options.</summary>
    /// <exception cref="IOException">The directory does not exist, or cannot be mounted.</exception>
    public static HeldPath MakeRoot(string path)
    {
        using var directory = HeldPath.Open(path);
        return LibC.Mount(directory.Path, directory.Path, "", Bind | Recursive, "") == 0
            ? HeldPath.Open(path)
            : throw new IOException($"{path}: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <param name="mounts">The mounts, with paths as the service sees them.</param>
    /// <param name="root">The root directory of the service. Links in it do not lead out of it. Null means the root directory of the host.</param>
    /// <exception cref="IOException">At least one mount failed.</exception>
    public static void Make(ImmutableArray<SandboxMount> mounts, HeldPath? root)
    {
        var made = new Dictionary<string, MountAccess>(StringComparer.Ordinal);

        // A source may lie below a path that another mount replaces. So all sources are opened first. execve closes them.
        var sources = mounts.Select(mount => mount.Source).OfType<string>().Distinct().ToDictionary(source => source, HeldPath.Open, StringComparer.Ordinal);

        // A directory is mounted before its contents.
        foreach (var mount in mounts.GroupBy(mount => mount.Path.TrimEnd('/')).Select(same => same.Aggregate(SandboxMount.Join)).OrderBy(mount => mount.Path, StringComparer.Ordinal))
        {
            var source = mount.Source is null ? null : sources[mount.Source];
            using var point = HeldPath.TryOpenWithin(root, mount.Path)
                ?? (root is not null && (source is not null || mount.Access == MountAccess.Temporary) ? root.MakeWithin(mount.Path, source is not { IsDirectory: false }) : null);
            if (point is not null)
            {
                string place = point.Target;
                made[place] = mount.Access;
                if (!(mount.KeepsOther && IsMountPoint(place)) && !TryPut(mount.Access, source, point, place))
                {
                    throw new IOException($"{mount.Path}: {Marshal.GetLastPInvokeErrorMessage()}");
                }
            }
            else if (!mount.IsOptional)
            {
                throw new IOException($"{mount.Path}: {Marshal.GetLastPInvokeErrorMessage()}");
            }
        }

        // Read-only is a property of each mount. So all mounts below a path get it, up to the next path that was named.
        foreach (var (point, options) in MountTable.ReadOptions().Where(mount => AccessOf(mount.Point, made) == MountAccess.ReadOnly))
        {
            nuint kept = _options.Where(option => options.Contains(option.Name)).Aggregate((nuint)0, (flags, option) => flags | option.Flag);
            if (LibC.Mount("none", point, "", Remount | Bind | ReadOnly | kept, "") != 0)
            {
                // Path.Exists changes the last error.
                string cause = Marshal.GetLastPInvokeErrorMessage();
                if (Path.Exists(point))
                {
                    throw new IOException($"{point}: {cause}");
                }
            }
        }
    }

    private static bool TryPut(MountAccess access, HeldPath? source, HeldPath point, string place) => access switch
    {
        MountAccess.Inaccessible when point.IsDirectory => LibC.Mount("tmpfs", point.Path, "tmpfs", ReadOnly | NoSetUser | NoDevices | NoPrograms, "mode=000") == 0,
        MountAccess.Inaccessible => LibC.Mount("/dev/null", point.Path, "", Bind, "") == 0,
        MountAccess.Empty => LibC.Mount("tmpfs", point.Path, "tmpfs", ReadOnly | NoSetUser | NoDevices | NoPrograms, "mode=755") == 0,
        MountAccess.Temporary => LibC.Mount("tmpfs", point.Path, "tmpfs", NoSetUser | NoDevices, "mode=1777") == 0,
        _ => (source is null && IsMountPoint(place)) || LibC.Mount((source ?? point).Path, point.Path, "", Bind | Recursive, "") == 0,
    };

    private static bool IsMountPoint(string path) => MountTable.ReadOptions().Any(present => present.Point == path);

    /// <summary>Returns the access of the nearest path that was named. Returns null if there is none.</summary>
    private static MountAccess? AccessOf(string point, Dictionary<string, MountAccess> made)
    {
        for (string? path = point; path is not null; path = Path.GetDirectoryName(path))
        {
            if (made.TryGetValue(path, out var access))
            {
                return access;
            }
        }

        return null;
    }
}
