using System.Runtime.InteropServices;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>Starts a daemon in its own session, so that neither the end of its starter nor Ctrl-C in a terminal reaches it.</summary>
public static class DetachedProcess
{
    /// <summary>Starts <paramref name="executable"/> with the environment of this process. Its output is appended to <paramref name="logFile"/>.</summary>
    /// <returns>The id of the process.</returns>
    public static int Start(string executable, IReadOnlyCollection<string> arguments, string logFile)
    {
        string[] environment = [.. NativeStrings.OwnEnvironment()];
        int input = LibC.Open("/dev/null", LibC.OpenCloseOnExec, 0);
        int output = LibC.Open(logFile, LibC.OpenAppendCreate | LibC.OpenCloseOnExec, 0x1A4);
        try
        {
            int error = PosixSpawn.TryStart(executable, arguments, environment, [new(input, 0), new(output, 1), new(output, 2)], out int pid);
            if (error != 0)
            {
                throw new UnitdException($"cannot start {executable}: {Marshal.GetPInvokeErrorMessage(error)}");
            }

            return pid;
        }
        finally
        {
            LibC.Close(input);
            LibC.Close(output);
        }
    }

    /// <summary>Tells whether a process of <see cref="Start"/> has ended, and reaps it if so.</summary>
    public static bool HasEnded(int pid) => LibC.WaitPid(pid, out _, LibC.WaitNoHang) != 0;
}
