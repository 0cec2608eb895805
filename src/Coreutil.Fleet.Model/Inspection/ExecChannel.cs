using System.Buffers.Binary;
using Coreutil.Core.Tasks;

namespace Coreutil.Fleet.Inspection;

/// <summary>The kinds of messages. docs/reference/fleet-api.md defines their content.</summary>
public enum ExecMessage
{
    Input = 0,
    Output = 1,
    Error = 2,
    Start = 3,
    Resize = 4,
    Exit = 5,
    Failure = 6,
    OutputEnd = 7,
}

/// <summary>The connection of a command or to a port, after the upgrade from HTTP. A message is its kind, length and bytes.</summary>
public sealed class ExecChannel(Stream stream) : IAsyncDisposable
{
    public const string Protocol = "fleet-exec";
    public const string ForwardProtocol = "fleet-forward";
    public const int LargestMessage = 1 << 20;
    private const int HeaderSize = 5;
    private const int PieceSize = 32 << 10;
    private readonly Turns _senders = new();

    public async Task SendAsync(ExecMessage kind, ReadOnlyMemory<byte> content, CancellationToken cancel)
    {
        byte[] message = [(byte)kind, 0, 0, 0, 0, .. content.Span];
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), content.Length);
        cancel.ThrowIfCancellationRequested();
        await WriteAsync(message).WaitAsync(cancel);
    }

    /// <summary>Sends what <paramref name="read"/> gives, until its end.</summary>
    public async Task SendAllAsync(ExecMessage kind, Func<Memory<byte>, ValueTask<int>> read, CancellationToken cancel)
    {
        byte[] buffer = new byte[PieceSize];
        for (int count; (count = await read(buffer)) > 0;)
        {
            await SendAsync(kind, buffer.AsMemory(0, count), cancel);
        }
    }

    /// <exception cref="IOException">The connection has ended, or the message is too large.</exception>
    public async Task<(ExecMessage Kind, byte[] Content)> ReceiveAsync(CancellationToken cancel)
    {
        byte[] header = new byte[HeaderSize];
        await stream.ReadExactlyAsync(header, cancel);
        uint length = BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(1));
        if (length > LargestMessage)
        {
            throw new IOException($"a message has more than {LargestMessage} bytes");
        }

        byte[] content = new byte[length];
        await stream.ReadExactlyAsync(content, cancel);
        return ((ExecMessage)header[0], content);
    }

    public ValueTask DisposeAsync() => stream.DisposeAsync();

    /// <summary>Only the end of the connection cancels a write, because half a message would make the later ones unreadable.</summary>
    private async Task WriteAsync(byte[] message)
    {
        using var turn = await _senders.TakeAsync(CancellationToken.None);
        await stream.WriteAsync(message);
        await stream.FlushAsync();
    }
}
