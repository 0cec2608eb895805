using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

public static class OwnProcess
{
    /// <summary>Executes a program in this process, with further variables. Returns the reason if that fails.</summary>
    public static unsafe string Execute(string program, string[] commandLine, params string[] variables)
    {
        byte* path = NativeStrings.Copy(program);
        using var arguments = new NativeStrings(commandLine);
        using var environment = new NativeStrings([.. NativeStrings.OwnEnvironment(), .. variables]);
        _ = LibC.Execute(path, arguments.Vector, environment.Vector);
        string failure = $"cannot execute {program}: {Marshal.GetLastPInvokeErrorMessage()}";
        NativeMemory.Free(path);
        return failure;
    }
}
