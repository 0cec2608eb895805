using System.Collections.Immutable;
using System.ComponentModel;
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
        try
        {
            using var process = Process.Start(new ProcessStartInfo(ProgramPath.Find(command[0]), command.Skip(1))) ?? throw new SshException($"{command[0]} did not start");
            await process.WaitForExitAsync(cancel);
            return process.ExitCode;
        }
        catch (Win32Exception missing)
        {
            throw new SshException($"cannot start {command[0]}: {missing.Message}", missing);
        }
    }
}
