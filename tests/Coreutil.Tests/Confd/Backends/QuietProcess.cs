using System.Diagnostics;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>A server of others without its output, and without the variables that would lead it to an account or a proxy.</summary>
internal static class QuietProcess
{
    public static Process Start(string program, string[] arguments, params (string Name, string Value)[] variables)
    {
        var start = new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true };
        start.Environment.Clear();
        start.Environment["HOME"] = "/nonexistent";
        Array.ForEach(variables, variable => start.Environment[variable.Name] = variable.Value);
        var process = Process.Start(start)!;
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;
    }

    public static async Task UntilReadyAsync(Process process, Func<Task<bool>> isReady)
    {
        for (var waited = Stopwatch.StartNew(); !await TryAsync(isReady); await Task.Delay(50))
        {
            Assert.False(process.HasExited || waited.Elapsed > TimeSpan.FromMinutes(2), $"{process.StartInfo.FileName} does not start");
        }
    }

    private static async Task<bool> TryAsync(Func<Task<bool>> isReady)
    {
        try
        {
            return await isReady();
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
