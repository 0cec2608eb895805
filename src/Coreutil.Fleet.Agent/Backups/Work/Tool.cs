using Coreutil.Core.Files;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>A program has ended with an error. The message has what it has said.</summary>
internal sealed class ToolException(string message, int exitCode) : IOException(message)
{
    public int ExitCode => exitCode;
}

/// <summary>Runs a program of the machine.</summary>
internal sealed record Tool(string Program, TimeSpan Deadline, TimeProvider Time)
{
    private static readonly TimeSpan _guardPause = TimeSpan.FromMilliseconds(50);

    public string? Directory { get; init; }

    public IEnumerable<KeyValuePair<string, string>> Variables { get; init; } = [];

    /// <summary>A command that starts the program, and gets it and its arguments as further words.</summary>
    public string[] Wrapper { get; init; } = [];

    /// <summary>Gets the ID of the process.</summary>
    public Action<int>? OnStart { get; init; }

    /// <summary>Gets the ID of the running process again and again, and returns why it must end, or null.</summary>
    public Func<int, string?> Guard { get; init; } = _ => null;

    /// <summary>Turns a line of the program's errors into the text for a user.</summary>
    public Func<string, string> Explain { get; init; } = line => line;

    /// <summary>Gets each line of the program's errors, and returns false for one that cannot be the cause of a failure.</summary>
    public Func<string, bool> NoteError { get; init; } = _ => true;

    public byte[] Input { get; init; } = [];

    /// <param name="onLine">Gets each line of the output.</param>
    public Task RunAsync(IEnumerable<string> arguments, Action<string> onLine, CancellationToken cancel) =>
        StreamAsync(arguments, (output, stop) => ReadAsync(output, onLine, stop), cancel);

    /// <summary>A failure never waits for the end of the process, which a dead disk can block while a unit is frozen.</summary>
    /// <param name="read">Reads the output to its end.</param>
    public async Task StreamAsync(IEnumerable<string> arguments, Func<StreamReader, CancellationToken, Task> read, CancellationToken cancel)
    {
        string? said = null;
        string[] command = Wrapper is [] ? [Program, .. arguments] : [.. Wrapper, ProgramPath.TryFind(Program) ?? Program, .. arguments];
        var launcher = new Launcher(command[0], Deadline)
        {
            Directory = Directory ?? "/",
            Variables = Variables.Append(new("LC_ALL", "C")),
            ReadOutput = read,
            ReadErrors = (errors, stop) => ReadAsync(errors, Note, stop),
            Guard = GuardAsync,
            Remedy = "install it",
        };
        var end = await launcher.WithInput(Input).RunAsync(command[1..], cancel);
        if (end.ExitCode != 0)
        {
            string message = said is null ? $"{Program} has ended with {end.ExitCode}" : $"{Program} says \"{Explain(said)}\"";
            throw new ToolException(message, end.ExitCode);
        }

        async Task GuardAsync(int pid, CancellationToken stop)
        {
            OnStart?.Invoke(pid);
            for (; ; await Task.Delay(_guardPause, Time, stop))
            {
                if (Guard(pid) is { } reason)
                {
                    throw new IOException(said is null ? reason : $"{reason} ({Program} says \"{Explain(said)}\")");
                }
            }
        }

        // The first line has the cause, unless restic has only tried again after it.
        void Note(string line)
        {
            if (NoteError(line) && (said is null || line.Contains("Fatal: ", StringComparison.Ordinal)))
            {
                said = line;
            }
        }
    }

    public async Task<string> RunAsync(IEnumerable<string> arguments, CancellationToken cancel)
    {
        var lines = new List<string>();
        await RunAsync(arguments, lines.Add, cancel);
        return string.Join('\n', lines);
    }

    private static async Task ReadAsync(StreamReader reader, Action<string> onLine, CancellationToken cancel)
    {
        while (await reader.ReadLineAsync(cancel) is { } line)
        {
            onLine(line);
        }
    }
}
