using System.Diagnostics;
using Coreutil.Core.Files;

namespace Coreutil.CloudInit;

/// <summary>Runs a program of the machine with a text as its input.</summary>
/// <returns>Its exit code.</returns>
public delegate Task<int> RunProgram(string program, IReadOnlyList<string> arguments, string input, CancellationToken cancel);

public static class HostPrograms
{
    /// <summary>Returns the words that a program prints, whatever its exit code is.</summary>
    public static async Task<string[]> ReadWordsAsync(string program, IReadOnlyList<string> arguments, CancellationToken cancel)
    {
        using var process = Start(new(program, arguments) { RedirectStandardOutput = true });
        string output = await process.StandardOutput.ReadToEndAsync(cancel);
        await process.WaitForExitAsync(cancel);
        return output.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
    }

    /// <summary>Runs a program whose output and errors go to those of this process.</summary>
    public static async Task<int> RunAsync(string program, IReadOnlyList<string> arguments, string input, CancellationToken cancel)
    {
        using var process = Start(new(program, arguments) { RedirectStandardInput = true });
        try
        {
            await process.StandardInput.WriteAsync(input.AsMemory(), cancel);
            process.StandardInput.Close();
        }
        catch (IOException)
        {
            // The program ended without reading its input. Its exit code tells whether it failed.
        }

        await process.WaitForExitAsync(cancel);
        return process.ExitCode;
    }

    private static Process Start(ProcessStartInfo start) =>
        start.Start(missing => new CloudInitException($"cannot run {start.FileName}: {missing.Message}", missing));
}
