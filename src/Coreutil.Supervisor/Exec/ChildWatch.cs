using System.Runtime.InteropServices;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// Starts processes and reports the end of each, including orphans, because this process is the subreaper of everything that it starts. One thread waits in
/// waitid. Starting and reaping share a lock, so an exit is never reported before its start is known.
/// </summary>
public sealed unsafe class ChildWatch : IChildren
{
    private readonly object _gate = new();
    private readonly Spawner _spawner;
    private readonly HashSet<int> _children = [];
    private readonly DescriptorWatch _reports;
    private long _started;

    /// <param name="spawner">Starts the processes.</param>
    /// <param name="reports">Waits for the reports of the executors.</param>
    public ChildWatch(Spawner spawner, DescriptorWatch reports)
    {
        _spawner = spawner;
        _reports = reports;

        // An inherited SIG_IGN would make the kernel reap the children, and every exit status would be lost.
        LibC.Signal(LibC.SignalChild, 0);
        LibC.ProcessControl(LibC.SetChildSubreaper, 1, 0, 0, 0);
    }

    public void Begin(Action<int, ProcessExit, string?> onExit, Action waitForRoom) =>
        new Thread(() => WaitForExits(onExit, waitForRoom)) { IsBackground = true, Name = "children" }.Start();

    public IDisposable Freeze() => new HeldLock(_gate);

    public void Spawn(ExecSpec spec, int output, IReadOnlyList<int> passed, Action<bool>? onExecuted, Action<int> register)
    {
        int* ends = stackalloc int[2];
        bool isReported = onExecuted is not null && LibC.Pipe(ends, LibC.OpenCloseOnExec) == 0;
        try
        {
            lock (_gate)
            {
                int pid = _spawner.Spawn(spec, output, passed, isReported ? ends[1] : null);
                register(pid);
                _children.Add(pid);
                _started++;
                Monitor.Pulse(_gate);
            }
        }
        finally
        {
            if (isReported)
            {
                LibC.Close(ends[1]);
                int end = ends[0];
                _reports.Watch(end, () =>
                {
                    byte one;
                    nint count = LibC.Read(end, &one, 1);
                    LibC.Close(end);
                    onExecuted!(count == 0);
                });
            }
        }
    }

    /// <summary>Reads a siginfo_t: si_code at 8, si_pid at 16, si_status at 24.</summary>
    internal static (int Pid, ProcessExit Exit) Read(int* information)
    {
        var kind = information[2] switch
        {
            1 => ProcessExitKind.Exited,
            3 => ProcessExitKind.Dumped,
            _ => ProcessExitKind.Killed,
        };
        return (information[4], new(kind, information[6]));
    }

    public void Signal(int pid, int signal) => LibC.Kill(pid, signal);

    public bool IsChild(int pid)
    {
        int* information = stackalloc int[32];
        return LibC.WaitId(LibC.WaitProcess, pid, information, LibC.WaitExited | LibC.WaitNoWait | LibC.WaitNoHang) == 0;
    }

    public void WatchForeign(int pid, Action onGone)
    {
        int process = (int)LibC.SystemCall((nint)LibC.PidOpenCall, pid, 0, 0, 0);
        if (process >= 0)
        {
            _reports.Watch(process, () =>
            {
                LibC.Close(process);
                onGone();
            });
        }
    }

    private void WaitForExits(Action<int, ProcessExit, string?> onExit, Action waitForRoom)
    {
        int* information = stackalloc int[32];
        long seen = 0;
        for (; ; )
        {
            waitForRoom();
            if (LibC.WaitId(LibC.WaitAll, 0, information, LibC.WaitExited | LibC.WaitNoWait) != 0)
            {
                bool hasNone = Marshal.GetLastPInvokeError() == LibC.NoChild;
                lock (_gate)
                {
                    while (hasNone && seen == _started)
                    {
                        Monitor.Wait(_gate);
                    }

                    seen = _started;
                }

                continue;
            }

            var (pid, exit) = Read(information);
            lock (_gate)
            {
                string? membership = _children.Remove(pid) ? null : ControlGroupRoot.MembershipOf(pid);
                LibC.WaitId(LibC.WaitProcess, pid, information, LibC.WaitExited);
                onExit(pid, exit, membership);
            }
        }
    }
}
