using System.Collections.Immutable;
using System.Diagnostics;
using System.Runtime.InteropServices;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Core.Linux;

namespace Coreutil.Applets.Etcdctl3;

/// <summary>Runs the command of a lock or a watch.</summary>
internal static class ChildProgram
{
    /// <param name="stop">Sends SIGTERM. The method still waits, so that a lock outlasts its command.</param>
    /// <exception cref="Failure">It has the exit code of the program.</exception>
    public static async Task RunAsync(ImmutableArray<string> words, Dictionary<string, string> variables, CancellationToken stop)
    {
        using var process = Start(words, variables);
        process.StandardInput.Close();
        await using (stop.Register(() => _ = LibC.Kill(process.Id, LibC.SignalTerminate)))
        {
            await process.WaitForExitAsync(CancellationToken.None);
        }

        stop.ThrowIfCancellationRequested();
        if (process.ExitCode != 0)
        {
            throw new Failure($"exit status {process.ExitCode}", process.ExitCode);
        }
    }

    private static Process Start(ImmutableArray<string> words, Dictionary<string, string> variables)
    {
        var start = new ProcessStartInfo(words[0], words[1..]) { RedirectStandardInput = true };
        foreach (var (name, value) in variables)
        {
            start.Environment[name] = value;
        }

        return start.Start(
            failure => new Failure($"cannot run {GoQuote.Quote(words[0])}: {Marshal.GetPInvokeErrorMessage(failure.NativeErrorCode)}"));
    }
}
