using System.Collections.Immutable;
using System.Diagnostics;
using Coreutil.Core.Files;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Shells;

/// <summary>Runs a program on this machine with the streams of this process.</summary>
internal static class LocalCommand
{
    /// <exception cref="SshException">The program cannot be started.</exception>
    public static async Task<int> RunAsync(ImmutableArray<string> command, CancellationToken cancel)
    {
        using var process = new ProcessStartInfo(command[0], command.Skip(1))
            .Start(missing => new SshException($"cannot start {command[0]}: {missing.Message}", missing));
        await process.WaitForExitAsync(cancel);
        return process.ExitCode;
    }
}
