using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

/// <summary>A descriptor of this process, and its number in the new process.</summary>
public readonly record struct PassedDescriptor(int Ours, int Theirs);

/// <summary>How far a new process is separated from this one.</summary>
public enum SpawnMode
{
    /// <summary>The process leads a new session. It has only the passed descriptors, and no signal is blocked or ignored.</summary>
    OwnSession,

    /// <summary>Like <see cref="OwnSession"/>, but the process stays in the session and the process group of this one.</summary>
    SameSession,

    /// <summary>Like a job of a shell: the process leads a new process group, and inherits descriptors and ignored signals.</summary>
    ShellJob,
}

/// <summary>Starts a program by posix_spawn. No managed code runs between fork and exec.</summary>
public static unsafe class PosixSpawn
{
    // The sizes of glibc's opaque types.
    private const int FileActionsSize = 80;
    private const int AttributesSize = 336;
    private const int SignalSetSize = 128;

    /// <summary>Returns zero, or the error number. The descriptors are duplicated in the given order.</summary>
    public static int TryStart(
        string executable,
        IReadOnlyCollection<string> arguments,
        IReadOnlyCollection<string> environment,
        ReadOnlySpan<PassedDescriptor> descriptors,
        out int pid,
        SpawnMode mode = SpawnMode.OwnSession)
    {
        byte* actions = stackalloc byte[FileActionsSize];
        byte* attributes = stackalloc byte[AttributesSize];
        byte* path = NativeStrings.Copy(executable);
        using var argumentVector = new NativeStrings(arguments);
        using var environmentVector = new NativeStrings(environment);
        LibC.FileActionsInit(actions);
        LibC.AttributesInit(attributes);
        try
        {
            SetAttributes(attributes, mode);
            PassDescriptors(actions, descriptors, mode);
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

    private static void SetAttributes(byte* attributes, SpawnMode mode)
    {
        byte* signals = stackalloc byte[SignalSetSize];
        LibC.SignalSetEmpty(signals);
        if (mode == SpawnMode.ShellJob)
        {
            // The runtime ignores SIGPIPE, and the command would inherit that.
            LibC.SignalSetAdd(signals, LibC.SignalBrokenPipe);
            LibC.AttributesSetSignalDefault(attributes, signals);
            LibC.AttributesSetFlags(attributes, LibC.SpawnSetProcessGroup | LibC.SpawnSetSignalDefault);
            return;
        }

        LibC.AttributesSetSignalMask(attributes, signals);
        LibC.SignalSetFill(signals);
        LibC.AttributesSetSignalDefault(attributes, signals);
        int session = mode == SpawnMode.OwnSession ? LibC.SpawnSetSession : 0;
        LibC.AttributesSetFlags(attributes, (short)(LibC.SpawnSetSignalMask | LibC.SpawnSetSignalDefault | session));
    }

    private static void PassDescriptors(byte* actions, ReadOnlySpan<PassedDescriptor> descriptors, SpawnMode mode)
    {
        int last = 2;
        foreach (var descriptor in descriptors)
        {
            LibC.FileActionsDuplicate(actions, descriptor.Ours, descriptor.Theirs);
            last = Math.Max(last, descriptor.Theirs);
        }

        if (mode != SpawnMode.ShellJob)
        {
            // Descriptors that the starter of this process left open, such as a lock, must not reach the new process.
            LibC.FileActionsCloseFrom(actions, last + 1);
        }
    }
}
