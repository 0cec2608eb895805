using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>Gives connections to the loops in turn.</summary>
internal sealed class SocketLoops(int count) : IAsyncDisposable
{
    private readonly SocketLoop[] _loops = [.. Enumerable.Range(0, count).Select(_ => new SocketLoop())];
    private uint _opened;

    /// <summary>One loop for two cores. The other cores remain for the consensus loop, the kernel and long requests.</summary>
    public static int OfMachine => Math.Clamp(Environment.ProcessorCount / 2, 1, 8);

    /// <inheritdoc cref="OpenConnection"/>
    public ConnectionContext Open(Socket socket, ClientEnd end, Action onClosed)
    {
        socket.Blocking = false;
        return new LoopConnection(socket, _loops[Interlocked.Increment(ref _opened) % _loops.Length], end, onClosed);
    }

    /// <summary>Completes when each loop has had a turn.</summary>
    public Task PingAsync() => Task.WhenAll(_loops.Select(loop => loop.PingAsync()));

    /// <summary>Kestrel must have stopped before.</summary>
    public async ValueTask DisposeAsync()
    {
        foreach (var loop in _loops)
        {
            await loop.DisposeAsync();
        }
    }
}
