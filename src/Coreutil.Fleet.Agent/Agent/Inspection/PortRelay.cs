using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Inspection;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>
/// fleetd's end of a connection of <c>fleetctl forward</c>. The bytes travel as messages, because neither HTTP nor a tunnel passes on
/// that only one direction has ended, or tells an end from a failure.
/// </summary>
public sealed class PortRelay(Socket unit, ExecChannel channel, TimeProvider time)
{
    private static readonly TimeSpan _beat = TimeSpan.FromSeconds(5);

    private readonly TaskCompletionSource _inputEnded = Waiting.NewSignal();
    private readonly TaskCompletionSource _outputEnded = Waiting.NewSignal();

    /// <summary>Returns when both directions have ended. A failure of either one ends the other.</summary>
    public async Task RunAsync(CancellationToken cancel)
    {
        try
        {
            await Waiting.UntilFirstEndAsync([SendOutputAsync, PassInputAsync, BeatAsync], cancel);
        }
        finally
        {
            if (!_inputEnded.Task.IsCompleted)
            {
                // A reset keeps the unit from taking a part of the input for the whole.
                unit.Close(timeout: 0);
            }
        }
    }

    private async Task SendOutputAsync(CancellationToken cancel)
    {
        await channel.SendAllAsync(ExecMessage.Output, buffer => unit.ReceiveAsync(buffer, cancel), cancel);
        await channel.SendAsync(ExecMessage.OutputEnd, ReadOnlyMemory<byte>.Empty, cancel);
        _outputEnded.SetResult();
        await _inputEnded.Task.WaitAsync(cancel);
    }

    private async Task PassInputAsync(CancellationToken cancel)
    {
        try
        {
            while (await channel.ReceiveAsync(cancel) is not (ExecMessage.Input, []) and var (kind, content))
            {
                if (kind == ExecMessage.Input)
                {
                    await unit.SendAsync(content, cancel);
                }
            }

            unit.Shutdown(SocketShutdown.Send);
            _inputEnded.SetResult();
        }
        catch (SocketException)
        {
            // A unit that refuses its input may have sent the reason.
            await _outputEnded.Task.WaitAsync(cancel);
            throw;
        }

        await _outputEnded.Task.WaitAsync(cancel);
    }

    /// <summary>The empty messages let both sides notice a dead connection.</summary>
    private async Task BeatAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(_beat, time, cancel);
            await channel.SendAsync(ExecMessage.Output, ReadOnlyMemory<byte>.Empty, cancel);
        }
    }
}
