using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;

namespace Coreutil.Fleet.Containers;

/// <summary>The client of an engine has failed. The message has its last line of errors.</summary>
public sealed class EngineException(string message, Exception? inner = null) : IOException(message, inner);

/// <summary>Runs docker or podman. Unlike their APIs, the programs know the machine's logins and the user's chosen engine.</summary>
/// <param name="Command">The program, and its flags before the subcommand.</param>
public sealed record EngineClient(ContainerEngine Engine, ImmutableArray<string> Command)
{
    private const int LongestReason = 500;

    public IReadOnlyDictionary<string, string> Environment { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>The working directory. Empty for the present one.</summary>
    public string Directory { get; init; } = "";

    /// <summary>Gets each line of the errors at once.</summary>
    public TextWriter Log { get; init; } = TextWriter.Null;

    public TimeSpan Timeout { get; private init; } = TimeSpan.FromMinutes(2);

    /// <summary>Returns the client with time for a whole image.</summary>
    public EngineClient ForTransfer() => this with { Timeout = TimeSpan.FromHours(1) };

    public static EngineClient Of(ContainerEngine engine, Uri dockerEndpoint) =>
        new(engine, engine == ContainerEngine.Podman ? ["podman"] : ["docker", "-H", $"unix://{dockerEndpoint.LocalPath}"]);

    /// <summary>Returns the client with the full path of its program, or null if that is not installed.</summary>
    public EngineClient? Locate() => ProgramPath.TryFind(Command[0]) is { } path ? this with { Command = Command.SetItem(0, path) } : null;

    /// <summary>Returns the lines of the output.</summary>
    /// <exception cref="EngineException">The command has failed.</exception>
    public async Task<string[]> RunAsync(string[] arguments, CancellationToken cancel)
    {
        string output = "";
        await ReadAsync(arguments, async (reader, stop) => output = await reader.ReadToEndAsync(stop), cancel);
        return output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    /// <param name="read">Reads the output. A failure of the command goes before one of this function.</param>
    /// <exception cref="EngineException">The command has failed.</exception>
    public Task ReadAsync(string[] arguments, Func<StreamReader, CancellationToken, Task> read, CancellationToken cancel) =>
        LaunchAsync(arguments, write: (_, _) => Task.CompletedTask, read, cancel);

    /// <param name="write">Writes the input. A failure of the command goes before one of this function.</param>
    /// <exception cref="EngineException">The command has failed.</exception>
    public Task WriteAsync(string[] arguments, Func<Stream, CancellationToken, Task> write, CancellationToken cancel) =>
        LaunchAsync(arguments, write, read: (_, _) => Task.CompletedTask, cancel);

    /// <summary>Copies a stream to <see cref="Log"/>, and returns its last line with words.</summary>
    public async Task<string?> RelayAsync(StreamReader output, CancellationToken cancel)
    {
        string? last = null;
        while (await output.ReadLineAsync(cancel) is { } line)
        {
            Log.WriteLine(line);
            last = line.Any(char.IsLetter) ? line : last;
        }

        return last;
    }

    private async Task LaunchAsync(
        string[] arguments, Func<Stream, CancellationToken, Task> write, Func<StreamReader, CancellationToken, Task> read,
        CancellationToken cancel)
    {
        string? reason = null;
        var launcher = new Launcher(Command[0], Timeout)
        {
            Directory = Directory,
            Variables = Environment,
            WriteInput = write,
            ReadOutput = read,
            ReadErrors = async (errors, stop) => reason = await RelayAsync(errors, stop),
            MakeError = (message, cause) => new EngineException(message, cause),
        };
        var end = await launcher.RunAsync([.. Command[1..], .. arguments], cancel);
        if (end.ExitCode != 0)
        {
            string last = reason ?? $"exit code {end.ExitCode}";
            string shown = PlainText.Of(string.Concat(last.Trim().TrimEnd('.').Take(LongestReason)));
            throw new EngineException($"{Engine} says \"{shown}\"", end.StreamFailure);
        }
    }
}
