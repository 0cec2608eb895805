using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Exec;

/// <summary>The processes that a supervisor starts and watches.</summary>
public interface IChildren
{
    /// <summary>Begins to report the ends of processes. The processes of an earlier supervisor must be known by then.</summary>
    /// <param name="onExit">Called on the watching thread for each process that ended. For an orphan it also gets the content of /proc/PID/cgroup.</param>
    /// <param name="waitForRoom">Called on that thread before it waits for the next process.</param>
    void Begin(Action<int, ProcessExit, string?> onExit, Action waitForRoom);

    /// <summary>Lets no other thread start or reap a process until the result is disposed of. All earlier exits have been reported.</summary>
    IDisposable Freeze();

    /// <param name="spec">The command.</param>
    /// <param name="output">The descriptor for its standard output and error.</param>
    /// <param name="passed">The descriptors that the command gets from 3 on.</param>
    /// <param name="onExecuted">Called on another thread when the executor has become the command (true) or has failed (false).</param>
    /// <param name="register">Called with the process before its end can be reported.</param>
    /// <exception cref="IOException">No process can be started.</exception>
    void Spawn(ExecSpec spec, int output, IReadOnlyList<int> passed, Action<bool>? onExecuted, Action<int> register);

    void Signal(int pid, int signal);

    /// <summary>Returns true for a child that has not been reaped. Its end will be reported.</summary>
    bool IsChild(int pid);

    /// <summary>
    /// Reports the end of a process that is not a child of unitd. Kernels before 5.3 do not support this, so the caller must also check the process regularly.
    /// </summary>
    void WatchForeign(int pid, Action onGone);
}
