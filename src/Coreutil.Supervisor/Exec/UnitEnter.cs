using System.Runtime.InteropServices;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.Units;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Supervisor.Exec;

/// <summary>The process between fleetd and the command of <c>fleetctl exec</c>. It enters a unit, and then becomes the command.</summary>
public static unsafe class UnitEnter
{
    private const int CannotExecute = 126;
    private const int StandardError = 2;
    private const string DefaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

    /// <summary>Returns only after a failure, with the exit code that a shell has for it.</summary>
    public static int Run()
    {
        try
        {
            using var input = new FileStream(new SafeFileHandle(0, ownsHandle: false), FileAccess.Read, bufferSize: 0);
            var request = EnterRequest.ReadFrom(input);
            CloseInheritedOnExec();
            BeginSession(request.Terminal);
            if (request.Process is { } pid)
            {
                new EnteredProcess(pid).Enter();
            }

            return Execute(request);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            Executor.Tell(StandardError, $"cannot enter the unit: {failure.Message}");
            return CannotExecute;
        }
    }

    /// <summary>fleetd may have inherited descriptors, such as the sockets of its API. They must not reach a unit's user.</summary>
    private static void CloseInheritedOnExec()
    {
        foreach (string link in Directory.GetFileSystemEntries("/proc/self/fd"))
        {
            if (KernelTable.ParseNumber(Path.GetFileName(link)) is > StandardError and long descriptor)
            {
                LibC.FileControl((int)descriptor, LibC.SetDescriptorFlags, LibC.CloseOnExecFlag);
            }
        }
    }

    /// <summary>The first terminal that the leader of a session opens becomes its controlling one.</summary>
    private static void BeginSession(string? terminal)
    {
        SystemError.Check(LibC.CreateSession(), "setsid");
        if (terminal is null)
        {
            return;
        }

        int opened = SystemError.Check(LibC.Open(terminal, LibC.OpenReadWrite | LibC.OpenCloseOnExec, 0), $"open {terminal}");
        for (int stream = 0; stream <= StandardError; stream++)
        {
            LibC.Duplicate(opened, stream);
        }
    }

    private static int Execute(EnterRequest request)
    {
        string name = request.Command[0];
        string path = request.Environment.GetValueOrDefault("PATH", DefaultPath);
        string? program = name.Contains('/', StringComparison.Ordinal)
            ? name
            : path.Split(':').Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists);
        if (program is null)
        {
            Executor.Tell(StandardError, $"{name}: command not found");
            return ExitCode.NotFound;
        }

        using var arguments = new NativeStrings(request.Command);
        using var environment = new NativeStrings([.. request.Environment.Select(pair => $"{pair.Key}={pair.Value}")]);
        Executor.ResetSignals(ignoresSigpipe: false);
        LibC.Execute(NativeStrings.Copy(program), arguments.Vector, environment.Vector);
        Executor.Tell(StandardError, ExecFailure.Explain(program, Marshal.GetLastPInvokeError()));
        return Path.Exists(program) ? CannotExecute : ExitCode.NotFound;
    }
}
