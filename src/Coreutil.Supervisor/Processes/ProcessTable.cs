using System.Collections.Frozen;
using System.Globalization;

namespace Coreutil.Supervisor.Processes;

/// <summary>A living process of the host.</summary>
/// <param name="Parent">The number of the parent process.</param>
/// <param name="Session">The number of the process that began its session.</param>
/// <param name="Invocation">The invocation ID in the environment of the process. It is read only if the parent is a supervisor or its guard.</param>
public sealed record ProcessEntry(int Parent, int Session, string? Invocation);

/// <summary>The processes of the host. They are read at most once in each step of the supervisor.</summary>
public sealed class ProcessTable
{
    /// <summary>A busy host has a new process in every listing.</summary>
    private const int MaxListings = 10;

    private readonly InvocationReader _invocations = new();
    private FrozenDictionary<int, ProcessEntry>? _read;

    /// <summary>This process and its guard. One of them becomes the parent of each orphan of the units.</summary>
    public static int[] Supervisors => [Environment.ProcessId, ProcessIdentity.ParentOf(Environment.ProcessId) ?? 0];

    /// <summary>Makes the next call of <see cref="Read"/> see the present state.</summary>
    public void Forget() => _read = null;

    public FrozenDictionary<int, ProcessEntry> Read() => _read ??= ReadAll();

    /// <summary>
    /// A listed process may fork and end before it is read, as each daemon does at its start. Its child is then in no list, and its unit
    /// would seem to have ended. So the listing is repeated until it shows no new process.
    /// </summary>
    private FrozenDictionary<int, ProcessEntry> ReadAll()
    {
        int[] supervisors = Supervisors;
        var processes = new Dictionary<int, ProcessEntry>();
        var listed = new HashSet<int>();
        bool hasNew = true;
        for (int listing = 0; hasNew && listing < MaxListings; listing++)
        {
            hasNew = false;
            foreach (int pid in ListProcesses().Where(listed.Add))
            {
                hasNew = true;
                if (ProcessIdentity.ReadFamily(pid) is var (parent, session))
                {
                    processes[pid] = new(parent, session, supervisors.Contains(parent) ? _invocations.Read(pid) : null);
                }
            }
        }

        _invocations.ForgetAllBut(listed);
        return processes.ToFrozenDictionary();
    }

    private static IEnumerable<int> ListProcesses()
    {
        foreach (string directory in Directory.EnumerateDirectories("/proc"))
        {
            if (int.TryParse(Path.GetFileName(directory.AsSpan()), NumberStyles.None, CultureInfo.InvariantCulture, out int pid))
            {
                yield return pid;
            }
        }
    }
}
