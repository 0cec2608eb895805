using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.Core.Portable;
using Coreutil.Core.Tasks;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Fleetctl.Inspection;

/// <summary>Connects the standard streams of this process to a command in a unit. All bytes pass unchanged.</summary>
internal sealed class RemoteCommand(ExecChannel channel, AppletContext context)
{
    private const int StandardInput = 0;
    private const int StandardOutput = 1;
    private const int StandardError = 2;
    private const int EndedByBrokenPipe = 128 + LibC.SignalBrokenPipe;
    private const int TryAgainOfMacOS = 35;

    /// <summary>A pipe takes so many bytes whole or not at all (PIPE_BUF of POSIX).</summary>
    private const int AtomicWrite = 512;

    private static readonly Lazy<Stream> _output = new(StandardStreams.OpenCheckedOutput);
    private static readonly Lazy<Stream> _error = new(StandardStreams.OpenCheckedError);
    private static readonly TimeSpan _fullPipePause = TimeSpan.FromMilliseconds(10);

    /// <summary>Writes some of the bytes to a descriptor. The error is an errno, or 0.</summary>
    public Func<int, ReadOnlySpan<byte>, (int Count, int Error)> Write { get; init; } = ClientBuild.IsOn ? WriteToStream : WriteToKernel;

    public static WindowSize ReadSize() => WindowSize.Of(StandardOutput) ?? WindowSize.Of(StandardInput) ?? new(Rows: 24, Columns: 80);

    /// <summary>Returns the command's exit code.</summary>
    /// <exception cref="FleetApiException">The command has not run, or its end is unknown.</exception>
    public async Task<int> RunAsync(byte[] start, bool hasTerminal, CancellationToken cancel)
    {
        // If the connection is broken, the next read tells so.
        await channel.SendAsync(ExecMessage.Start, start, cancel).EndAsync();
        using var raw = hasTerminal && context.IsInputTerminal ? EnterRawMode() : null;
        using var resizing = hasTerminal ? PosixSignalRegistration.Create(PosixSignal.SIGWINCH, _ => SendSize(cancel)) : null;

        // A read of the standard input cannot be cancelled. It is abandoned, and ends with the process.
        var sending = Task.Run(() => SendInputAsync(cancel), cancel);
        for (; ; )
        {
            var (kind, content) = await ReceiveAsync(cancel);
            if (sending is { IsCompletedSuccessfully: true } && await sending is { } unreadable)
            {
                throw new FleetApiException($"cannot read the standard input: {unreadable}");
            }

            switch (kind)
            {
                case ExecMessage.Exit when content is [var code]:
                    return code;
                case ExecMessage.Failure:
                    throw new FleetApiException(Encoding.UTF8.GetString(content));
                case ExecMessage.Output or ExecMessage.Error:
                    if (!await TryWriteAsync(kind == ExecMessage.Output ? StandardOutput : StandardError, content, cancel))
                    {
                        return EndedByBrokenPipe;
                    }

                    break;
            }
        }
    }

    private static IDisposable EnterRawMode() => ClientBuild.IsOn ? new SttyRawMode() : new RawMode(StandardInput);

    /// <summary>A failed stream does not tell how much it has written, so it gets only pieces that can be repeated.</summary>
    private static (int Count, int Error) WriteToStream(int descriptor, ReadOnlySpan<byte> bytes)
    {
        var stream = descriptor == StandardOutput ? _output.Value : _error.Value;
        int count = Math.Min(bytes.Length, AtomicWrite);
        try
        {
            stream.Write(bytes[..count]);
            return (count, 0);
        }
        catch (IOException failure)
        {
            bool isFull = OperatingSystem.IsMacOS() && failure.HResult == TryAgainOfMacOS;
            return (0, isFull ? LibC.TryAgain : failure.HResult);
        }
    }

    private static unsafe (int Count, int Error) WriteToKernel(int descriptor, ReadOnlySpan<byte> bytes)
    {
        fixed (byte* first = bytes)
        {
            int count = (int)LibC.Write(descriptor, first, (nuint)bytes.Length);
            return count < 0 ? (0, Marshal.GetLastPInvokeError()) : (count, 0);
        }
    }

    private async Task<(ExecMessage Kind, byte[] Content)> ReceiveAsync(CancellationToken cancel)
    {
        try
        {
            return await Observation.AskAsync(channel.ReceiveAsync, context.Time, cancel);
        }
        catch (FleetApiException broken)
        {
            throw new FleetApiException($"{broken.Message}, so the result of the command is unknown", broken);
        }
    }

    /// <summary>Returns why the input cannot be read, or null. The command must not take a part of its input for the whole.</summary>
    private async Task<string?> SendInputAsync(CancellationToken cancel)
    {
        var input = context.OpenBytes().Input;
        var reading = Task.FromResult(0);
        try
        {
            await channel.SendAllAsync(ExecMessage.Input, buffer => new(reading = input.ReadAsync(buffer, cancel).AsTask()), cancel);
        }
        catch (UnauthorizedAccessException)
        {
            // nohup leaves an input that is open only for writing. It counts as empty.
        }
        catch (IOException failure) when (reading.IsFaulted)
        {
            return failure.Message;
        }

        await channel.SendAsync(ExecMessage.Input, ReadOnlyMemory<byte>.Empty, cancel);
        return null;
    }

    private void SendSize(CancellationToken cancel)
    {
        byte[] size = JsonSerializer.SerializeToUtf8Bytes(ReadSize(), InspectionJson.Default.WindowSize);
        _ = channel.SendAsync(ExecMessage.Resize, size, cancel);
    }

    /// <summary>Returns false if the reader has left, as head does. The streams of .NET would hide that.</summary>
    private async Task<bool> TryWriteAsync(int descriptor, ReadOnlyMemory<byte> bytes, CancellationToken cancel)
    {
        while (!bytes.IsEmpty)
        {
            var (count, error) = Write(descriptor, bytes.Span);
            bytes = bytes[count..];
            switch (error)
            {
                case LibC.BrokenPipe:
                    return false;
                case LibC.TryAgain or LibC.Interrupted:
                    await Task.Delay(_fullPipePause, context.Time, cancel);
                    break;
                case not 0:
                    throw new FleetApiException($"cannot write its output: {Marshal.GetPInvokeErrorMessage(error)}");
            }
        }

        return true;
    }
}
