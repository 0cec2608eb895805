using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>Replaces Kestrel's own sockets. It gives the accepted connections to the loops in turn.</summary>
/// <param name="bind">Creates a bound socket.</param>
/// <param name="limit">A refused socket never reaches a loop. A busy loop would close it too late, and the log would find no free descriptor.</param>
internal sealed class LoopTransport(Func<EndPoint, Socket> bind, ConnectionLimit limit, int loopCount, TimeProvider time) : IConnectionListenerFactory, IAsyncDisposable
{
    /// <summary>The kernel lowers this number to <c>net.core.somaxconn</c>.</summary>
    private const int Backlog = 4096;
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromMilliseconds(10);
    private readonly SocketLoop[] _loops = [.. Enumerable.Range(0, loopCount).Select(_ => new SocketLoop())];
    private uint _accepted;

    /// <summary>One loop for two cores. The other cores remain for the consensus loop, the kernel and long requests.</summary>
    public static int LoopsOfMachine => Math.Clamp(Environment.ProcessorCount / 2, 1, 8);

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        try
        {
            var socket = bind(endpoint);
            socket.Listen(Backlog);
            return new(new Listener(socket, this));
        }
        catch (SocketException failure) when (failure.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            // Kestrel ignores other failures if only one of the two addresses of localhost has them.
            throw new AddressInUseException(failure.Message, failure);
        }
    }

    /// <summary>Kestrel must have stopped before.</summary>
    public async ValueTask DisposeAsync()
    {
        foreach (var loop in _loops)
        {
            await loop.DisposeAsync();
        }
    }

    /// <summary>Null when the port is closed.</summary>
    private async ValueTask<ConnectionContext?> AcceptAsync(Socket port, CancellationToken cancel)
    {
        for (; ; )
        {
            Socket? socket = null;
            try
            {
                socket = await port.AcceptAsync(cancel);
                socket.Blocking = false;
                var (local, remote) = (socket.LocalEndPoint, socket.RemoteEndPoint);
                if (local is IPEndPoint)
                {
                    socket.NoDelay = true;
                }

                if (limit.TryOpen())
                {
                    var loop = _loops[Interlocked.Increment(ref _accepted) % _loops.Length];
                    return new LoopConnection(socket, loop, limit.OnClosed) { LocalEndPoint = local, RemoteEndPoint = remote };
                }

                socket.Close(timeout: 0);
            }
            catch (Exception closed) when (closed is ObjectDisposedException or SocketException { SocketErrorCode: SocketError.OperationAborted })
            {
                return null;
            }
            catch (SocketException failure)
            {
                // The client is already gone, or this process has no descriptor left. The second failure would repeat at once.
                socket?.Dispose();
                await Task.Delay(failure.SocketErrorCode == SocketError.TooManyOpenSockets ? _pauseAfterFailure : TimeSpan.Zero, time, cancel);
            }
        }
    }

    private sealed class Listener(Socket port, LoopTransport transport) : IConnectionListener
    {
        public EndPoint EndPoint { get; } = port.LocalEndPoint!;

        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) => transport.AcceptAsync(port, cancellationToken);

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

        public ValueTask DisposeAsync()
        {
            port.Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
