using System.Globalization;
using System.Runtime.InteropServices;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Guard;

/// <summary>
/// Begins the guard. Its process first executes the <see cref="ExecutorImage"/>, because each process of the whole binary has its own copy
/// of the tables of all types, which take 14 MB. If the host refuses the image, the guard runs in the whole binary.
/// </summary>
public static class GuardStart
{
    /// <summary>
    /// Tells the image that it is a guard. It has the descriptor of the whole binary, a space, and the path of that binary.
    /// </summary>
    private const string Variable = "UNITD_GUARD_PROGRAM";

    private const string Self = "/proc/self/exe";

    /// <inheritdoc cref="GuardProcess.Run"/>
    public static int Run(string executable, TextWriter error, TimeProvider time, CancellationToken cancel)
    {
        // Each start of a unit reads random numbers from this device.
        if (!File.Exists("/dev/urandom"))
        {
            throw new UnitdException("/dev/urandom is missing: mount a devtmpfs on /dev first");
        }

        TryExecuteImage(executable, cancel);
        return RunHere(new(executable, Self, error, time), cancel);
    }

    /// <summary>Returns the exit code of the guard, or null if the image was not executed for one.</summary>
    public static int? TryRunInImage()
    {
        if (Environment.GetEnvironmentVariable(Variable)?.Split(' ', 2) is not [var descriptor, var executable])
        {
            return null;
        }

        Environment.SetEnvironmentVariable(Variable, null);
        LibC.FileControl(int.Parse(descriptor, CultureInfo.InvariantCulture), LibC.SetDescriptorFlags, LibC.CloseOnExecFlag);
        using var stopping = new StopSignals();
        var error = StandardStreams.OpenError();
        try
        {
            // A new process has closed the descriptor when it executes its program, so /proc/self would not do.
            return RunHere(new(executable, $"/proc/{Environment.ProcessId}/fd/{descriptor}", error, TimeProvider.System), stopping.Token);
        }
        catch (UnitdException refused)
        {
            error.WriteLine($"unitd: {refused.Message}");
            return ExitCode.Failure;
        }
    }

    /// <summary>Returns only if that fails. The <see cref="GuardMemory"/> of an upgrade passes through unread.</summary>
    private static void TryExecuteImage(string executable, CancellationToken cancel)
    {
        if (ExecutorImage.TryOpen() is not { } image)
        {
            return;
        }

        // The descriptor must lie above the one that the start of a unitd overwrites.
        int opened = LibC.Open(Self, LibC.OpenPathOnly, 0);
        int program = LibC.FileControl(opened, LibC.DuplicateFrom, GuardProcess.LinkDescriptor + 1);
        LibC.Close(opened);

        // The image gets the signals that come before it has its handlers.
        GuardProcess.SetBlocked(true);
        if (program >= 0 && !cancel.IsCancellationRequested)
        {
            OwnProcess.Execute($"/proc/self/fd/{image}", $"{Variable}={program} {executable}");
        }

        LibC.Close(program);
        LibC.Close(image);
    }

    /// <summary>As the first process of a container, the guard must also end by other signals than SIGINT and SIGTERM.</summary>
    private static int RunHere(GuardProcess guard, CancellationToken cancel)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        var registrations = Array.ConvertAll(
            GuardProcess.Endings[2..].ToArray(), signal => PosixSignalRegistration.Create((PosixSignal)signal, OnEnding));
        int code = guard.Run(ending.Token);
        Array.ForEach(registrations, registration => registration.Dispose());
        return code;

        void OnEnding(PosixSignalContext received)
        {
            received.Cancel = true;
            ending.Cancel();
        }
    }
}
