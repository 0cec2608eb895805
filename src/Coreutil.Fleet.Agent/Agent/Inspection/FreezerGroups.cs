using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>
/// Finds the cgroup that a backup freezes. For a container that is its own group, and not that of its client. <c>docker pause</c> would
/// use the same group, but its thaw needs dockerd, and it leaves a container unhealthy until its next check.
/// </summary>
public sealed class FreezerGroups(Workloads workloads, string proc = "/proc")
{
    /// <summary>Returns null if the unit does not run.</summary>
    /// <exception cref="IOException">The unit runs, and cannot be frozen.</exception>
    public async Task<string?> FindAsync(string unit, CancellationToken cancel) => await workloads.FindAsync(unit, cancel) switch
    {
        Workload.InContainer { Container: var container } =>
            Find(container.Pid, unit, name => name.Contains(container.Id, StringComparison.Ordinal)),
        Workload.Processes processes => Find(processes.Pids[0], unit, name => name == unit),
        Workload.Unknown unknown => throw new IOException($"{unit} cannot be paused: {unknown.Reason}"),
        _ => null,
    };

    /// <summary>A group without the name may have other processes too, such as fleetd.</summary>
    private string Find(int pid, string unit, Predicate<string> isOwn)
    {
        var groups = new ControlGroupMounts(proc).GroupsOf(pid).Where(group => group.Controllers is "" or "freezer");
        foreach (string[] parts in groups.OrderBy(group => group.Controllers.Length).Select(group => group.Directory.Split('/')))
        {
            if (Array.FindLastIndex(parts, isOwn) is >= 0 and var own)
            {
                return string.Join('/', parts[..(own + 1)]);
            }
        }

        throw new IOException($"{unit} has no cgroup that can be frozen: run it as root with cgroup v2, or see BackupPause=no");
    }
}
