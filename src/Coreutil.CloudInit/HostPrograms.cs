using System.Text;
using Coreutil.Core.Files;

namespace Coreutil.CloudInit;

/// <summary>Runs a program of the machine with a text as its input.</summary>
/// <returns>Its exit code.</returns>
public delegate Task<int> RunProgram(string program, IReadOnlyList<string> arguments, string input, CancellationToken cancel);

/// <summary>A cancellation ends only the wait, because these programs change the machine, and clean up after a signal.</summary>
public static class HostPrograms
{
    private static readonly TimeSpan _questionDeadline = TimeSpan.FromMinutes(10);

    /// <summary>systemctl waits for its unit, which may be a user's long job, or an etcd that waits for the other members.</summary>
    private static readonly TimeSpan _stepDeadline = TimeSpan.FromDays(30);

    /// <summary>Returns the words that a program prints, whatever its exit code is.</summary>
    public static async Task<string[]> ReadWordsAsync(string program, IReadOnlyList<string> arguments, CancellationToken cancel)
    {
        string output = "";
        var launcher = LauncherOf(program, _questionDeadline) with
        {
            ReadOutput = async (reader, stop) => output = await reader.ReadToEndAsync(stop),
        };
        await launcher.RunAsync(arguments, CancellationToken.None).WaitAsync(cancel);
        return output.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
    }

    /// <summary>Runs a step that may wait for a unit. Its output and errors go to those of this process.</summary>
    public static Task<int> RunAsync(string program, IReadOnlyList<string> arguments, string input, CancellationToken cancel) =>
        RunAsync(program, arguments, input, _stepDeadline, cancel);

    /// <summary>Runs a program whose output and errors go to those of this process.</summary>
    public static async Task<int> RunAsync(
        string program, IReadOnlyList<string> arguments, string input, TimeSpan deadline, CancellationToken cancel)
    {
        var launcher = LauncherOf(program, deadline).WithInput(Encoding.UTF8.GetBytes(input));
        var end = await launcher.RunAsync(arguments, CancellationToken.None).WaitAsync(cancel);
        return end.ExitCode;
    }

    private static Launcher LauncherOf(string program, TimeSpan deadline) =>
        new(program, deadline) { MakeError = (message, cause) => new CloudInitException(message, cause) };
}
