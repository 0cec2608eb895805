using System.Runtime.InteropServices;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// Type=idle services wait at this gate until no job is left, but only a few seconds. The gate is a socket pair. unitd closes its end to open the gate.
/// </summary>
public sealed unsafe class IdleGate
{
    private (int Ours, int Theirs)? _ends;

    /// <summary>Returns the end that a command gets.</summary>
    public int Join() => (_ends ??= SpecChannel.Open()).Theirs;

    public void Open()
    {
        if (_ends is { } ends)
        {
            LibC.Close(ends.Ours);
            LibC.Close(ends.Theirs);
            _ends = null;
        }
    }

    /// <summary>Waits at the gate. The executor calls this.</summary>
    public static void Wait(int end)
    {
        // This is systemd's time limit (IDLE_TIMEOUT_USEC).
        LocalSockets.SetPatience(end, seconds: 5);
        byte one;
        while (LibC.Read(end, &one, 1) < 0 && Marshal.GetLastPInvokeError() == LibC.Interrupted)
        {
        }
    }
}
