using System.ComponentModel;
using System.Diagnostics;

namespace Coreutil.Core.Files;

public static class ProgramStart
{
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
