using System.Globalization;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Processes;

/// <summary>
/// All processes of a unit. If the host allows it, the unit has a cgroup, so that no process escapes a stop. Otherwise the unit's sessions show its processes.
/// </summary>
/// <param name="directory">The directory of the cgroup. Null if the host does not allow one.</param>
/// <param name="table">The processes of the host.</param>
/// <param name="invocation">Returns the invocation ID of the unit's present run. The unit's processes have it in their environment.</param>
public sealed class ProcessGroup(string? directory, ProcessTable table, Func<string> invocation)
{
    /// <summary>Ends the pursuit of a process that forks faster than it is killed.</summary>
    private const int MostRounds = 100;

    /// <summary>A file of the pids controller. Not every group has it.</summary>
    private const string MostTasks = "pids.max";

    private readonly SessionSet _sessions = new(table, invocation);

    /// <summary>Null before the first check, because another supervisor may have left the cgroup.</summary>
    private bool? _isThere;

    /// <summary>The file to which a process writes "0" to join the cgroup. Null without a cgroup.</summary>
    public string? JoinFile => directory is null ? null : Path.Combine(directory, "cgroup.procs");

    public string? Directory => directory;

    /// <summary>Creates the cgroup if it does not exist. Called before each command.</summary>
    public void Prepare()
    {
        if (directory is not null)
        {
            System.IO.Directory.CreateDirectory(directory);
            LimitedGroup.TryWrite(Path.Combine(directory, MostTasks), "max");
            _isThere = true;
        }
    }

    /// <summary>Adds a command that was started. Without a cgroup, its session shows which processes belong to the unit.</summary>
    public void Add(int pid, bool isLeader)
    {
        if (directory is null)
        {
            _sessions.Add(pid, isLeader);
        }
    }

    /// <summary>The sessions of the unit, if it has no cgroup.</summary>
    public IEnumerable<int> Leaders => _sessions.Sessions;

    public IReadOnlyList<int> ReadProcesses() => JoinFile is not { } file ? _sessions.Read()
        : IsThere && SmallFile.TryReadText(file) is { } text
            ? [.. text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => int.Parse(line, CultureInfo.InvariantCulture)).Where(pid => pid > 0)]
            : [];

    public bool IsEmpty => JoinFile is { } file ? !IsThere || !SmallFile.HasContent(file) : ReadProcesses().Count == 0;

    private bool IsThere => _isThere ??= System.IO.Directory.Exists(directory);

    /// <param name="signal">The signal that each process of the group gets.</param>
    /// <param name="except">Processes that have already received the signal.</param>
    public void Signal(int signal, params ReadOnlySpan<int> except)
    {
        if (directory is not null && signal == Signals.Kill)
        {
            // cgroup v2 kills a whole group in one step, including processes that are just forking (Linux 5.14).
            if (LimitedGroup.TryWrite(Path.Combine(directory, "cgroup.kill"), "1"))
            {
                return;
            }

            // A process that forks and ends at once is always gone when the list has been read. So forking is forbidden until the next start.
            LimitedGroup.TryWrite(Path.Combine(directory, MostTasks), "0");
        }

        // A process may fork while the list is read. The new processes are killed in the next round.
        HashSet<int> reached = [.. except];
        for (int round = 0; round < MostRounds; round++)
        {
            int[] others = [.. ReadProcesses().Where(reached.Add)];
            foreach (int pid in others)
            {
                LibC.Kill(pid, signal);
            }

            if (others.Length == 0 || signal != Signals.Kill)
            {
                return;
            }

            table.Forget();
        }
    }

    /// <summary>Removes the cgroup if it is empty. A cgroup with processes stays, and is used again at the next start.</summary>
    public void Remove()
    {
        try
        {
            if (directory is not null && IsThere)
            {
                System.IO.Directory.Delete(directory);
                _isThere = false;
            }
        }
        catch (DirectoryNotFoundException)
        {
            _isThere = false;
        }
        catch (IOException)
        {
            // The cgroup still has processes. It does no harm if it stays.
        }
    }
}
