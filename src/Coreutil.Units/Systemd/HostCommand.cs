using System.Diagnostics;
using System.Runtime.CompilerServices;
using Coreutil.Core.Files;

namespace Coreutil.Units.Systemd;

/// <summary>
/// Runs systemctl and journalctl, because their output is the text that users know. unitd must not use this class: only unitd itself may wait for its children.
/// </summary>
internal static class HostCommand
{
    public static async Task<UnitStatusText> RunAsync(string program, IEnumerable<string> arguments, CancellationToken cancel)
    {
        using var process = Start(program, arguments);
        try
        {
            var output = process.StandardOutput.ReadToEndAsync(cancel);
            var error = process.StandardError.ReadToEndAsync(cancel);
            await process.WaitForExitAsync(cancel);
            return new(await output + await error, process.ExitCode);
        }
        finally
        {
            process.Kill();
        }
    }

    public static async IAsyncEnumerable<string> ReadLinesAsync(
        string program, IEnumerable<string> arguments, [EnumeratorCancellation] CancellationToken cancel)
    {
        using var process = Start(program, arguments);
        try
        {
            var error = process.StandardError.ReadToEndAsync(cancel);
            while (await process.StandardOutput.ReadLineAsync(cancel) is { } line)
            {
                yield return line;
            }

            await process.WaitForExitAsync(cancel);
            if (process.ExitCode != 0)
            {
                throw new SystemdException($"{program} ended with {process.ExitCode}: {(await error).Trim()}");
            }
        }
        finally
        {
            process.Kill();
        }
    }

    private static Process Start(string program, IEnumerable<string> arguments) =>
        new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true }
            .Start(missing => new SystemdException($"cannot run {program}: {missing.Message}", missing));
}
