namespace Coreutil.Core.Files;

/// <summary>Lets the system's own programs do what .NET cannot, where the client may make no native call.</summary>
public static class PosixShell
{
    /// <summary>The slowest command is git, which may have to read a large working tree.</summary>
    private static readonly Launcher _shell = new("/bin/sh", TimeSpan.FromMinutes(30));

    /// <summary>Returns the output of a command, or null if it has failed.</summary>
    /// <param name="input">The descriptor of this process that becomes the command's input: 0, 1 or 2.</param>
    public static string? TryRun(string command, int input = 0)
    {
        // The answer must travel on another descriptor than the one that the command asks about.
        bool answersOnError = input == 1;
        string script = $"{command} <&{input} {(answersOnError ? ">&2" : "")} 2>/dev/null";
        string answer = "";
        var shell = answersOnError ? _shell with { ReadErrors = ReadAsync } : _shell with { ReadOutput = ReadAsync };
        return Succeeds(shell, ["-c", script]) ? answer.TrimEnd('\n') : null;

        async Task ReadAsync(StreamReader reader, CancellationToken cancel) => answer = await reader.ReadToEndAsync(cancel);
    }

    /// <summary>Evaluates an expression of test(1).</summary>
    public static bool Test(params string[] expression) => Succeeds(_shell, ["-c", "test \"$@\"", "sh", .. expression]);

    /// <summary>The callers stand in for system calls, so they are synchronous.</summary>
    private static bool Succeeds(Launcher shell, string[] arguments) =>
        Task.Run(() => shell.RunAsync(arguments, CancellationToken.None)).GetAwaiter().GetResult().ExitCode == 0;
}
