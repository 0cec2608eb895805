using System.Buffers;
using System.Net.Sockets;

namespace Coreutil.Proxy.Ports;

/// <summary>Copies between two connections. The end of one direction and a reset both reach the other side as what they are.</summary>
internal static class Relay
{
    private const int BufferBytes = 64 << 10;

    public static Task RunAsync(Socket one, Socket other) => Task.WhenAll(CopyAsync(one, other), CopyAsync(other, one));

    private static async Task CopyAsync(Socket from, Socket to)
    {
        try
        {
            do
            {
                // An idle connection holds no buffer.
                await from.ReceiveAsync(Memory<byte>.Empty);
            }
            while (await CopyAvailableAsync(from, to));
            to.Shutdown(SocketShutdown.Send);
        }
        catch (Exception broken) when (broken is SocketException or ObjectDisposedException)
        {
            from.Close(timeout: 0);
            to.Close(timeout: 0);
        }
    }

    /// <summary>Returns false at the end.</summary>
    private static async ValueTask<bool> CopyAvailableAsync(Socket from, Socket to)
    {
        using var buffer = MemoryPool<byte>.Shared.Rent(BufferBytes);
        int count = await from.ReceiveAsync(buffer.Memory);
        for (var rest = buffer.Memory[..count]; !rest.IsEmpty;)
        {
            rest = rest[await to.SendAsync(rest)..];
        }

        return count > 0;
    }
}
