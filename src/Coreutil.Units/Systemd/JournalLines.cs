using System.Diagnostics;
using System.Runtime.CompilerServices;
using Coreutil.Core.Files;

namespace Coreutil.Units.Systemd;

/// <summary>Runs journalctl for a user who reads or follows a journal. It has no deadline, because it ends when the user stops.</summary>
internal static class JournalLines
{
    public static async IAsyncEnumerable<string> ReadAsync(
        IEnumerable<string> arguments, [EnumeratorCancellation] CancellationToken cancel)
    {
        using var process = new ProcessStartInfo("journalctl", arguments) { RedirectStandardOutput = true, RedirectStandardError = true }
            .Start(missing => new SystemdException($"cannot run journalctl: {missing.Message}", missing));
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
                throw new SystemdException($"journalctl ended with {process.ExitCode}: {(await error).Trim()}");
            }
        }
        finally
        {
            process.Kill();
        }
    }
}
