using System.Globalization;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>
/// The cgroup that contains unitd's directory. With cgroup v2, a group either has processes or passes controllers on to its subgroups. Only
/// the root of the whole machine can do both, and the top group of a container or of a delegated service is not that root
/// (cgroup-v2.rst of Linux, "No Internal Process Constraint" and "Threads").
/// </summary>
internal sealed class TopGroup(string directory)
{
    /// <summary>The subgroup that takes the processes of the top group, including those of unitd.</summary>
    public const string Leaf = "unitd-init";

    /// <summary>A process may fork while the list is read, so its child is moved in the next round.</summary>
    private const int MostRounds = 20;

    /// <summary>How cgroup.procs lists a process of another PID namespace. Written to that file, it would mean the writer.</summary>
    private const string Invisible = "0";

    /// <summary>Null for the root of the machine, and with cgroup v1.</summary>
    private string? Type => Read("cgroup.type")?.Trim();

    /// <summary>
    /// False if the group has processes of its own. The kernel would still accept the controllers pids and cpu, but it would turn the group
    /// into the root of a tree of threads, whose subgroups take no process.
    /// </summary>
    public bool CanPassOnControllers => Type is null || Words("cgroup.procs").Length == 0;

    public bool HasUsableSubgroups => Type is null or "domain";

    public bool ContainsThisProcess => Words("cgroup.procs").Contains(Environment.ProcessId.ToString(CultureInfo.InvariantCulture));

    /// <summary>Moves the processes to <see cref="Leaf"/>, if limits need that. Returns null, or why units cannot have limits.</summary>
    public string? MakeRoom()
    {
        string[] controllers = [.. Words("cgroup.controllers").Intersect(GroupLimits.Controllers)];
        if (controllers.Length == 0 || CanPassOnControllers)
        {
            return null;
        }

        if (!ContainsThisProcess || Directory.EnumerateDirectories(directory).Any(IsOfOtherManager))
        {
            return "another program manages it";
        }

        // Controllers may be enabled beside the processes. Without them the group is an ordinary one again.
        Switch('-', controllers);
        if (Words("cgroup.procs").Contains(Invisible))
        {
            return "it has a process of another PID namespace";
        }

        if (!TryMoveProcesses())
        {
            return "its processes cannot be moved to a subgroup";
        }

        // The controllers keep new processes out of the group. "docker exec" then joins the group of the container's first process.
        Switch('+', controllers);
        return null;
    }

    /// <summary>systemd and LXC run single commands in subgroups whose names begin with a dot.</summary>
    private static bool IsOfOtherManager(string subgroup)
    {
        string name = Path.GetFileName(subgroup);
        return !name.StartsWith("unitd-", StringComparison.Ordinal) && !name.StartsWith('.');
    }

    private bool TryMoveProcesses()
    {
        string destination = Path.Combine(Directory.CreateDirectory(Path.Combine(directory, Leaf)).FullName, "cgroup.procs");
        for (int round = 0; round < MostRounds && !CanPassOnControllers; round++)
        {
            foreach (string process in Words("cgroup.procs"))
            {
                // This fails for a process that has just ended.
                LimitedGroup.TryWrite(destination, process);
            }
        }

        return CanPassOnControllers;
    }

    private void Switch(char sign, string[] controllers)
    {
        foreach (string controller in controllers)
        {
            LimitedGroup.TryWrite(Path.Combine(directory, "cgroup.subtree_control"), $"{sign}{controller}");
        }
    }

    private string[] Words(string file) => Read(file)?.Split((char[])[' ', '\n'], StringSplitOptions.RemoveEmptyEntries) ?? [];

    private string? Read(string file) => SmallFile.TryReadText(Path.Combine(directory, file));
}
