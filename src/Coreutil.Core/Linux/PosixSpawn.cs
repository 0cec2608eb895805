using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

/// <summary>A descriptor of this process, and its number in the new process.</summary>
public readonly record struct PassedDescriptor(int Ours, int Theirs);

/// <summary>
/// Starts a program by posix_spawn, with no signal blocked or ignored. By default it gets its own session. No managed code runs between fork and exec.
/// </summary>
public static unsafe class PosixSpawn
{
    // The sizes of glibc's opaque types on x86-64.
    private const int FileActionsSize = 80;
    private const int AttributesSize = 336;
    private const int SignalSetSize = 128;

    /// <summary>Returns zero, or the error number. The descriptors are duplicated in the given order.</summary>
    public static int TryStart(
        string executable, IReadOnlyCollection<string> arguments, IReadOnlyCollection<string> environment, ReadOnlySpan<PassedDescriptor> descriptors, out int pid,
        bool hasOwnSession = true)
    {
        byte* actions = stackalloc byte[FileActionsSize];
        byte* attributes = stackalloc byte[AttributesSize];
        byte* signals = stackalloc byte[SignalSetSize];
        byte* path = NativeStrings.Copy(executable);
        using var argumentVector = new NativeStrings(arguments);
        using var environmentVector = new NativeStrings(environment);
        LibC.FileActionsInit(actions);
        LibC.AttributesInit(attributes);
        try
        {
            int flags = LibC.SpawnSetSignalMask | LibC.SpawnSetSignalDefault | (hasOwnSession ? LibC.SpawnSetSession : 0);
            LibC.AttributesSetFlags(attributes, (short)flags);
            LibC.SignalSetEmpty(signals);
            LibC.AttributesSetSignalMask(attributes, signals);
            LibC.SignalSetFill(signals);
            LibC.AttributesSetSignalDefault(attributes, signals);
            int last = 2;
            foreach (var descriptor in descriptors)
            {
                LibC.FileActionsDuplicate(actions, descriptor.Ours, descriptor.Theirs);
                last = Math.Max(last, descriptor.Theirs);
            }

            // Descriptors that the starter of this process left open, such as a lock, must not reach the new process.
            LibC.FileActionsCloseFrom(actions, last + 1);

            int started = 0;
            int error = LibC.PosixSpawn(&started, path, actions, attributes, argumentVector.Vector, environmentVector.Vector);
            pid = started;
            return error;
        }
        finally
        {
            LibC.FileActionsDestroy(actions);
            LibC.AttributesDestroy(attributes);
            NativeMemory.Free(path);
        }
    }
}
