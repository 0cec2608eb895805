using System.ComponentModel;
using System.Diagnostics;

namespace Coreutil.Core.Files;

public static class ProgramStart
{
    private static readonly string[] _variablesOfUnit = ["LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES", "NOTIFY_SOCKET"];

    /// <summary>Podman would take the sockets of this process's unit, and report itself as the main process of that unit.</summary>
    public static ProcessStartInfo OutsideUnit(string program, IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(program, arguments);
        Array.ForEach(_variablesOfUnit, variable => start.Environment.Remove(variable));
        return start;
    }

    /// <summary>Starts a program that <see cref="ProgramPath"/> finds.</summary>
    /// <param name="explain">Makes the caller's exception for a program that is missing or cannot run.</param>
    public static Process Start(this ProcessStartInfo start, Func<Win32Exception, Exception> explain)
    {
        try
        {
            start.FileName = ProgramPath.Find(start.FileName);
            return Process.Start(start)!;
        }
        catch (Win32Exception failure)
        {
            throw explain(failure);
        }
    }
}
