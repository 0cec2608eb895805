using System.Diagnostics;
using System.Text.Json;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Inspection;
using Coreutil.Units;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>Runs one command of <c>fleetctl exec</c>, and connects its streams to the client.</summary>
public sealed class RunningCommand(Process process, PseudoTerminal? terminal, ExecChannel channel, TimeProvider time)
{
    private const byte EndOfFileKey = 4;
    private static readonly TimeSpan _beat = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _hangUpPatience = TimeSpan.FromSeconds(3);

    /// <summary>Returns the exit code after all output has been sent. In every other case it ends the command.</summary>
    /// <exception cref="IOException">The client has left, or the unit has ended.</exception>
    public static Task<int> RunAsync(
        EnterRequest request, WindowSize? size, ExecChannel channel, TimeProvider time, CancellationToken cancel)
    {
        // This path stays valid when an upgrade replaces the binary.
        return RunThroughAsync(["/proc/self/exe", EnterRequest.Program], request, size, channel, time, cancel);
    }

    /// <param name="helper">The command line of the program that reads the request, and becomes the command.</param>
    internal static async Task<int> RunThroughAsync(
        string[] helper, EnterRequest request, WindowSize? size, ExecChannel channel, TimeProvider time, CancellationToken cancel)
    {
        using var terminal = size is null ? null : new PseudoTerminal(size);
        var start = new ProcessStartInfo(helper[0], helper[1..])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var process = Process.Start(start) ?? throw new IOException("the command did not start");
        OomScore.Release(process.Id);
        await using var input = process.StandardInput.BaseStream;
        await using var output = process.StandardOutput.BaseStream;
        await using var error = process.StandardError.BaseStream;
        var command = new RunningCommand(process, terminal, channel, time);
        try
        {
            await input.WriteAsync((request with { Terminal = terminal?.Path }).ToBytes(), cancel);
            await Waiting.UntilFirstEndAsync(
                [command.SendOutputAsync, command.ReceiveAsync, stop => command.WatchAsync(request.Process, stop)], cancel);
            cancel.ThrowIfCancellationRequested();
            return process.ExitCode;
        }
        catch
        {
            await command.HangUpAsync();
            throw;
        }
    }

    /// <summary>Like ssh, it waits for background processes that hold the pipes, but not for those that hold the terminal.</summary>
    private async Task SendOutputAsync(CancellationToken cancel)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        await Task.WhenAll(
            channel.SendAllAsync(ExecMessage.Output, ReadOutputAsync, cancel),
            channel.SendAllAsync(ExecMessage.Error, buffer => process.StandardError.BaseStream.ReadAsync(buffer, cancel), cancel),
            WaitForExitAsync());

        ValueTask<int> ReadOutputAsync(Memory<byte> buffer) =>
            terminal is null ? process.StandardOutput.BaseStream.ReadAsync(buffer, cancel) : terminal.ReadAsync(buffer, ended.Token);

        async Task WaitForExitAsync()
        {
            await process.WaitForExitAsync(cancel);
            await ended.CancelAsync();
        }
    }

    private async Task ReceiveAsync(CancellationToken cancel)
    {
        for (bool isInputOpen = true; ;)
        {
            var (kind, content) = await channel.ReceiveAsync(cancel);
            if (kind == ExecMessage.Input && isInputOpen)
            {
                isInputOpen = await PassInputAsync(content, cancel);
            }
            else if (kind == ExecMessage.Resize && JsonSerializer.Deserialize(content, InspectionJson.Default.WindowSize) is { } size)
            {
                terminal?.Resize(size);
            }
        }
    }

    /// <summary>Returns false if the client or the command has closed the input.</summary>
    private async Task<bool> PassInputAsync(byte[] content, CancellationToken cancel)
    {
        bool isEnd = content.Length == 0;
        try
        {
            if (terminal is not null)
            {
                // The first key may only complete a line without a line break.
                await terminal.WriteAsync(isEnd ? [EndOfFileKey, EndOfFileKey] : content, cancel);
            }
            else if (isEnd)
            {
                await process.StandardInput.BaseStream.DisposeAsync();
            }
            else
            {
                await process.StandardInput.BaseStream.WriteAsync(content, cancel);
            }

            return !isEnd;
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>
    /// Fails when the unit's main process has ended, because an open shell ignores SIGTERM, and would hold up the stop of the unit.
    /// Its empty messages let both sides notice a dead connection.
    /// </summary>
    private async Task WatchAsync(int? main, CancellationToken cancel)
    {
        var beat = Task.CompletedTask;
        while (main is null || process.HasExited || Directory.Exists($"/proc/{main}"))
        {
            // A client that does not read must not delay the next look.
            if (beat.IsCompleted)
            {
                await beat;
                beat = channel.SendAsync(ExecMessage.Output, ReadOnlyMemory<byte>.Empty, cancel);
            }

            await Task.Delay(_beat, time, cancel);
        }

        throw new IOException("the unit has ended, so the command was ended too");
    }

    private async Task HangUpAsync()
    {
        var exit = process.WaitForExitAsync();
        LibC.Kill(-process.Id, LibC.SignalHangUp);
        await Waiting.AnyAsync(time, _hangUpPatience, CancellationToken.None, exit);
        LibC.Kill(-process.Id, LibC.SignalKill);

        // The process may not lead its own group yet.
        process.Kill();
    }
}
