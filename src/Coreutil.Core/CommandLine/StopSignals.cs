using System.Runtime.InteropServices;

namespace Coreutil.Core.CommandLine;

/// <summary>The first SIGINT or SIGTERM cancels the token. A second one ends the process at once, with its usual exit code.</summary>
public sealed class StopSignals : IDisposable
{
    private const int Terminated = 143;

    private readonly CancellationTokenSource _stopping = new();
    private readonly PosixSignalRegistration _interrupt;
    private readonly PosixSignalRegistration _terminate;

    public StopSignals()
    {
        _interrupt = Watch(PosixSignal.SIGINT, ExitCode.Interrupted);
        _terminate = Watch(PosixSignal.SIGTERM, Terminated);
    }

    public CancellationToken Token => _stopping.Token;

    public void Dispose()
    {
        _terminate.Dispose();
        _interrupt.Dispose();
        _stopping.Dispose();
    }

    private PosixSignalRegistration Watch(PosixSignal signal, int exitCode) => PosixSignalRegistration.Create(signal, received =>
    {
        if (_stopping.IsCancellationRequested)
        {
            Environment.Exit(exitCode);
        }

        received.Cancel = true;
        _stopping.Cancel();
    });
}
