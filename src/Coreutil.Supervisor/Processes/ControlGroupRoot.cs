using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>Finds the hierarchy in which unitd may make a cgroup for each unit.</summary>
public static class ControlGroupRoot
{
    // v2 comes first, as the host's only hierarchy or beside v1. The pids controller is the best one of v1, because it can keep a group from forking.
    private static readonly string[] _hierarchies =
        ["/sys/fs/cgroup/unified", "/sys/fs/cgroup", "/sys/fs/cgroup/pids", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/freezer"];

    /// <summary>Creates a directory for this supervisor. Returns null if no hierarchy allows it.</summary>
    public static string? TryCreate(string name, Action<string> log)
    {
        string[] mounted = [.. _hierarchies.Where(hierarchy => File.Exists(Path.Combine(hierarchy, "cgroup.procs")))];
        var tops = mounted.Select(DelegatedGroup.Find).OfType<string>().Union(mounted);

        // A place that has the directory comes first, because an earlier release may have chosen another one for the running units.
        return tops.OrderByDescending(top => HasUnits(Path.Combine(top, name)))
            .Select(top => TryCreateIn(top, name, log))
            .FirstOrDefault(root => root is not null);
    }

    private static string? TryCreateIn(string top, string name, Action<string> log)
    {
        try
        {
            string root = Directory.CreateDirectory(Path.Combine(top, name)).FullName;

            // A directory that exists already may lie on a read-only mount.
            File.OpenHandle(Path.Combine(root, "cgroup.procs"), FileMode.Open, FileAccess.Write, FileShare.ReadWrite).Dispose();
            var group = new TopGroup(top);
            if (group.MakeRoom() is { } obstacle)
            {
                log($"units run without MemoryMax=, CPUQuota= and TasksMax=, because the cgroup {top} cannot pass on its controllers: "
                    + $"{obstacle}. Start unitd in a cgroup of its own, as unitd(8) describes");
            }

            if (group.HasUsableSubgroups)
            {
                return root;
            }

            Directory.Delete(root);
            return null;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>The directories that only limit units lie in the hierarchies of controllers, so those do not count.</summary>
    private static bool HasUnits(string root)
    {
        bool isController = GroupLimits.Controllers.Contains(Path.GetFileName(Path.GetDirectoryName(root))!);
        return !isController && Directory.Exists(root) && Directory.EnumerateDirectories(root).Any();
    }

    /// <summary>Removes the directory, and the directories of the same name that limit units. Units that are still running keep theirs.</summary>
    public static void Remove(string root)
    {
        foreach (string directory in GroupLimits.Controllers.Select(controller => Path.Combine("/sys/fs/cgroup", controller, Path.GetFileName(root))).Prepend(root).Where(Directory.Exists))
        {
            try
            {
                Directory.Delete(directory);
            }
            catch (IOException)
            {
                // A unit still runs in it.
            }
        }
    }

    /// <summary>
    /// Returns the unit in whose cgroup a process is, from its /proc/PID/cgroup. Returns null if the cgroup is not below <paramref name="root"/>.
    /// </summary>
    public static string? UnitOf(string? membership, string? root)
    {
        string marker = $"/{Path.GetFileName(root)}/";
        int begin = root is null ? -1 : membership?.IndexOf(marker, StringComparison.Ordinal) ?? -1;
        if (begin < 0)
        {
            return null;
        }

        ReadOnlySpan<char> name = membership.AsSpan(begin + marker.Length);
        int end = name.IndexOfAny('\n', '/', ' ');
        return (end < 0 ? name : name[..end]).ToString();
    }

    /// <summary>Returns the path of a cgroup within its hierarchy.</summary>
    public static string? PathOf(string? directory) =>
        _hierarchies.Where(hierarchy => directory?.StartsWith($"{hierarchy}/", StringComparison.Ordinal) == true).Select(hierarchy => directory![hierarchy.Length..]).MinBy(path => path.Length);

    public static string? MembershipOf(int pid) => SmallFile.TryReadText($"/proc/{pid}/cgroup");
}
