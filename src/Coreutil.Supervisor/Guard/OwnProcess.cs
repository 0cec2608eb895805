using System.Runtime.InteropServices;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Guard;

internal static class OwnProcess
{
    /// <summary>
    /// Executes a program in this process, with the same arguments and one more variable. Returns the reason if that fails.
    /// </summary>
    public static unsafe string Execute(string program, string variable)
    {
        byte* path = NativeStrings.Copy(program);
        using var arguments = new NativeStrings(Environment.GetCommandLineArgs());
        using var variables = new NativeStrings([.. NativeStrings.OwnEnvironment(), variable]);
        _ = LibC.Execute(path, arguments.Vector, variables.Vector);
        string failure = $"cannot execute {program}: {Marshal.GetLastPInvokeErrorMessage()}";
        NativeMemory.Free(path);
        return failure;
    }
}
