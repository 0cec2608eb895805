using System.Collections.Immutable;
using System.Diagnostics;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Core.Terminals;

namespace Coreutil.Fleet.Containers;

/// <summary>The client of an engine has failed. The message has its last line of errors.</summary>
public sealed class EngineException(string message, Exception? inner = null) : IOException(message, inner);

/// <summary>Runs docker or podman. Unlike their APIs, the programs know the machine's logins and the user's chosen engine.</summary>
/// <param name="Command">The program, and its flags before the subcommand.</param>
public sealed record EngineClient(ContainerEngine Engine, ImmutableArray<string> Command)
{
    private const int LongestReason = 500;

    // Podman would take the sockets of fleet's own unit, and report itself as the main process of that unit.
    private static readonly string[] _variablesOfUnit = ["LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES", "NOTIFY_SOCKET"];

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
        await RunAsync(arguments, async (process, stop) => output = await process.StandardOutput.ReadToEndAsync(stop), cancel);
        return output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    /// <param name="exchange">Writes the input, or reads the output. A failure of the command goes before one of this function.</param>
    /// <exception cref="EngineException">The command has failed.</exception>
    public async Task RunAsync(string[] arguments, Func<Process, CancellationToken, Task> exchange, CancellationToken cancel)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(Timeout);
        using var process = Start(arguments);
        using var ending = limit.Token.Register(process.Kill);
        using var errors = process.StandardError;
        using var output = process.StandardOutput;
        var reason = RelayAsync(errors, limit.Token);
        var exchanged = exchange(process, limit.Token);
        await exchanged.EndAsync();
        await process.StandardInput.BaseStream.DisposeAsync();
        await Task.WhenAll(output.BaseStream.CopyToAsync(Stream.Null, limit.Token), reason).EndAsync();
        await process.WaitForExitAsync(CancellationToken.None);
        cancel.ThrowIfCancellationRequested();
        if (limit.IsCancellationRequested)
        {
            throw new EngineException($"{Engine} has not answered for {Timeout.TotalMinutes} minutes");
        }

        if (process.ExitCode != 0)
        {
            string last = await reason ?? $"exit code {process.ExitCode}";
            string shown = PlainText.Of(string.Concat(last.Trim().TrimEnd('.').Take(LongestReason)));
            throw new EngineException($"{Engine} says \"{shown}\"", exchanged.Exception?.InnerException);
        }

        await exchanged;
    }

    /// <summary>Copies a stream to <see cref="Log"/>, and returns its last line with words.</summary>
    public async Task<string?> RelayAsync(StreamReader output, CancellationToken cancel)
    {
        string? last = null;
        while (await output.ReadLineAsync(cancel) is { } line)
        {
            await Log.WriteLineAsync(line);
            last = line.Any(char.IsLetter) ? line : last;
        }

        return last;
    }

    public static ProcessStartInfo StartInfoOf(string program, IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(program, arguments) { RedirectStandardError = true };
        Array.ForEach(_variablesOfUnit, variable => start.Environment.Remove(variable));
        return start;
    }

    private Process Start(string[] arguments)
    {
        var start = StartInfoOf(Command[0], [.. Command[1..], .. arguments]);
        start.WorkingDirectory = Directory;
        start.RedirectStandardInput = true;
        start.RedirectStandardOutput = true;
        foreach (var (name, value) in Environment)
        {
            start.Environment[name] = value;
        }

        return start.Start(failure => new EngineException($"cannot run {Command[0]}: {failure.Message}", failure));
    }
}
