using System.Runtime.InteropServices;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Guard;

/// <summary>Begins the guard, in the <see cref="ExecutorImage"/> if the host allows that.</summary>
public static class GuardStart
{
    /// <inheritdoc cref="GuardProcess.Run"/>
    public static int Run(string executable, TextWriter error, TimeProvider time, CancellationToken cancel)
    {
        // Each start of a unit opens this device as its input.
        if (!File.Exists("/dev/null"))
        {
            throw new UnitdException("/dev/null is missing: mount a devtmpfs on /dev first");
        }

        // The image gets the signals that come before it has its handlers. The GuardMemory of an upgrade passes through unread.
        GuardProcess.SetBlocked(true);
        ExecutorImage.TryEnter(executable, cancel);
        return RunHere(new(executable, error, time), cancel);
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
