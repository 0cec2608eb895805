using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>
/// Reads the kernel's counters for a unit or container. They come from its own cgroups where these have the controller, and otherwise from
/// its processes.
/// </summary>
/// <param name="groups">The cgroups that hold nothing else.</param>
/// <param name="pids">The processes, if there is no such cgroup. Their descendants count too.</param>
/// <param name="proc">The mount point of proc(5).</param>
internal sealed class UsageCounters(ControlGroup[] groups, IReadOnlyList<int> pids, string proc = "/proc")
{
    /// <summary>USER_HZ, which is the same on all supported architectures.</summary>
    private const double TicksPerSecond = 100;

    /// <summary>Returns the cgroups above a process whose name has <paramref name="mark"/>, unless fleetd is in them too.</summary>
    public static ControlGroup[] FindOwnGroups(ControlGroupMounts mounts, int pid, string mark)
    {
        return [.. CutAtMark(pid).Except(CutAtMark(Environment.ProcessId))];

        IEnumerable<ControlGroup> CutAtMark(int process) =>
            from cgroup in mounts.GroupsOf(process)
            let names = cgroup.Directory.Split('/')
            let last = Array.FindLastIndex(names, name => name.Contains(mark, StringComparison.Ordinal))
            where last >= 0
            select cgroup with { Directory = string.Join('/', names[..(last + 1)]) };
    }

    public double ReadCpuSeconds() => groups.Max(CpuSecondsOf) ?? (ReadProcesses().Sum(TicksOf) / TicksPerSecond);

    public long ReadMemory() => groups.Max(MemoryOf) ?? ReadProcesses().Sum(MemoryOf);

    private static double? CpuSecondsOf(ControlGroup group) => group.Controllers.Length == 0
        ? new KernelTable(group.Read("cpu.stat")).Number("usage_usec") / 1e6
        : KernelTable.ParseNumber(group.Read("cpuacct.usage")) / 1e9;

    /// <summary>Leaves out the inactive cache, as <c>docker stats</c> does.</summary>
    private static long? MemoryOf(ControlGroup group)
    {
        var (file, cache) = group.Controllers.Length == 0
            ? ("memory.current", "inactive_file")
            : ("memory.usage_in_bytes", "total_inactive_file");
        long inactive = new KernelTable(group.Read("memory.stat")).Number(cache) ?? 0;
        return KernelTable.ParseNumber(group.Read(file)) is { } used ? Math.Max(0, used - inactive) : null;
    }

    /// <summary>Adds the fields 14 to 17 of the file. They include the children that have ended, so short commands count.</summary>
    private long TicksOf(int pid) => SmallFile.TryReadText($"{proc}/{pid}/stat") is { Length: > 0 } stat
        ? stat[(stat.LastIndexOf(')') + 2)..].Split(' ')[11..15].Sum(field => KernelTable.ParseNumber(field) ?? 0)
        : 0;

    /// <summary>The proportional size counts the pages that several workers share only once.</summary>
    private long MemoryOf(int pid)
    {
        long? kibibytes = KernelTable.Read($"{proc}/{pid}/smaps_rollup").Number("Pss")
            ?? KernelTable.Read($"{proc}/{pid}/status").Number("VmRSS");
        return (kibibytes ?? 0) * 1024;
    }

    private IEnumerable<int> ReadProcesses()
    {
        if (groups is [var group, ..])
        {
            return group.ReadProcesses();
        }

        var found = new HashSet<int>(pids);
        for (var open = new Queue<int>(pids); open.TryDequeue(out int pid);)
        {
            string[] children = SmallFile.TryReadText($"{proc}/{pid}/task/{pid}/children")?.Split(' ') ?? [];
            foreach (int child in children.Select(word => (int?)KernelTable.ParseNumber(word)).OfType<int>().Where(found.Add))
            {
                open.Enqueue(child);
            }
        }

        return found;
    }
}
