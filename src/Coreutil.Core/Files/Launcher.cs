using System.Diagnostics;
using Coreutil.Core.Tasks;

namespace Coreutil.Core.Files;

/// <param name="StreamFailure">Why a reader or the writer has failed too. The program's own error usually says more.</param>
public readonly record struct ProgramEnd(int ExitCode, Exception? StreamFailure);

public sealed record ProgramText(int ExitCode, string Output, string Errors);

/// <summary>
/// Runs a helper program, such as docker, nft or rm. At the deadline or a cancellation it kills the program with its descendants, and
/// returns even if they cannot die. A stream that has no reader or writer here is shared with this process.
/// </summary>
/// <param name="Deadline">The time for the program and its streams together. It must be finite.</param>
public sealed record Launcher(string Program, TimeSpan Deadline)
{
    private static readonly TimeSpan _killTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The working directory. Empty for the present one.</summary>
    public string Directory { get; init; } = "";

    public IEnumerable<KeyValuePair<string, string>> Variables { get; init; } = [];

    /// <summary>The input is closed afterwards.</summary>
    public Func<Stream, CancellationToken, Task>? WriteInput { get; init; }

    /// <summary>What it leaves unread is dropped.</summary>
    public Func<StreamReader, CancellationToken, Task>? ReadOutput { get; init; }

    /// <inheritdoc cref="ReadOutput"/>
    public Func<StreamReader, CancellationToken, Task>? ReadErrors { get; init; }

    /// <summary>Gets the ID of the process, and runs beside it until it is cancelled. Its exception kills the program.</summary>
    public Func<int, CancellationToken, Task> Guard { get; init; } = (_, cancel) => Task.Delay(Timeout.InfiniteTimeSpan, cancel);

    /// <summary>What the user must do if the program is missing.</summary>
    public string? Remedy { get; init; }

    /// <summary>Makes the caller's exception for a program that cannot start or misses its deadline.</summary>
    public Func<string, Exception, Exception> MakeError { get; init; } = (message, cause) => new IOException(message, cause);

    /// <summary>Gives the program an input that it need not read. Its exit code tells whether it has failed.</summary>
    public Launcher WithInput(byte[] input) => this with { WriteInput = (to, cancel) => to.WriteAsync(input, cancel).AsTask().EndAsync() };

    /// <summary>Runs the program, and returns all that it has printed.</summary>
    public async Task<ProgramText> CaptureAsync(IEnumerable<string> arguments, CancellationToken cancel)
    {
        var (output, errors) = ("", "");
        var capturing = this with
        {
            ReadOutput = async (reader, stop) => output = await reader.ReadToEndAsync(stop),
            ReadErrors = async (reader, stop) => errors = await reader.ReadToEndAsync(stop),
        };
        var end = await capturing.RunAsync(arguments, cancel);
        return new(end.ExitCode, output, errors);
    }

    /// <summary>Throws the exception of a reader or the writer only if the program itself has succeeded.</summary>
    public async Task<ProgramEnd> RunAsync(IEnumerable<string> arguments, CancellationToken cancel)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(Deadline, TimeSpan.Zero);
        cancel.ThrowIfCancellationRequested();
        using var stop = new CancellationTokenSource();
        using var process = Start(arguments);
        using var output = ReadOutput is null ? null : process.StandardOutput;
        using var errors = ReadErrors is null ? null : process.StandardError;

        // A reader that blocks its thread must not keep the deadline from passing.
        var streams = Task.WhenAll(
            Task.Run(() => WriteAsync(process, stop.Token), CancellationToken.None),
            Task.Run(() => ReadAsync(output, ReadOutput, stop.Token), CancellationToken.None),
            Task.Run(() => ReadAsync(errors, ReadErrors, stop.Token), CancellationToken.None));
        var ended = Task.WhenAll(streams.EndAsync(), process.WaitForExitAsync(stop.Token));
        try
        {
            var guard = Guard(process.Id, stop.Token);
            await Waiting.AnyAsync(TimeProvider.System, Deadline, cancel, ended, guard);
            if (guard.IsFaulted)
            {
                await guard;
            }

            if (!ended.IsCompleted)
            {
                throw MakeError(DescribeLateEnd(process.HasExited), new TimeoutException());
            }
        }
        finally
        {
            await EndAsync(process, stop, streams);
        }

        if (process.ExitCode == 0)
        {
            await streams;
        }

        return new(process.ExitCode, streams.Exception?.InnerException);
    }

    /// <summary>The kill comes first, because a program would take the end of its input for the end of its data.</summary>
    private static async Task EndAsync(Process process, CancellationTokenSource stop, Task streams)
    {
        if (!process.HasExited)
        {
            // The search for the descendants reads /proc, where a process on a dead disk can block its reader.
            var killed = Task.Run(() => process.Kill(entireProcessTree: true), CancellationToken.None);
            await Waiting.AnyAsync(TimeProvider.System, _killTimeout, CancellationToken.None, killed);
        }

        await stop.CancelAsync();
        await Waiting.AnyAsync(TimeProvider.System, _killTimeout, CancellationToken.None, streams);
    }

    private static async Task ReadAsync(StreamReader? reader, Func<StreamReader, CancellationToken, Task>? read, CancellationToken stop)
    {
        if (reader is null || read is null)
        {
            return;
        }

        try
        {
            await read(reader, stop);
        }
        finally
        {
            // A full pipe would keep the program from ending.
            await reader.BaseStream.CopyToAsync(Stream.Null, stop).EndAsync();
        }
    }

    private static string Describe(TimeSpan span) => span switch
    {
        { TotalDays: >= 2 } => $"{span.TotalDays:0} days",
        { TotalHours: >= 2 } => $"{span.TotalHours:0} hours",
        { TotalMinutes: >= 2 } => $"{span.TotalMinutes:0} minutes",
        _ => $"{span.TotalSeconds:0.#} seconds",
    };

    private async Task WriteAsync(Process process, CancellationToken stop)
    {
        if (WriteInput is not null)
        {
            await using var input = process.StandardInput.BaseStream;
            await WriteInput(input, stop);
        }
    }

    private string DescribeLateEnd(bool hasExited)
    {
        string name = Path.GetFileName(Program);
        return hasExited
            ? $"{name} has ended, but its streams were still open after {Describe(Deadline)}: look for a process that it has left behind"
            : $"{name} has not finished within {Describe(Deadline)}, and was killed: check the disk or service that it uses";
    }

    private Process Start(IEnumerable<string> arguments)
    {
        var start = ProgramStart.OutsideUnit(Program, arguments);
        start.WorkingDirectory = Directory;
        start.RedirectStandardInput = WriteInput is not null;
        start.RedirectStandardOutput = ReadOutput is not null;
        start.RedirectStandardError = ReadErrors is not null;
        foreach (var (name, value) in Variables)
        {
            start.Environment[name] = value;
        }

        return start.Start(failure => MakeError(DescribeMissing(failure.Message), failure));
    }

    private string DescribeMissing(string reason) =>
        Remedy is null ? $"cannot run {Program}: {reason}" : $"cannot run {Program} ({reason}): {Remedy}";
}
