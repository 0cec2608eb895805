using System.Net;
using System.Net.Sockets;
using Coreutil.Proxy.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Proxy.Ingress;

/// <summary>Gives Kestrel the connections of sockets that it does not own, so the accepting can end before Kestrel does.</summary>
/// <param name="stop">Ends the accepting. It must come before the stop of Kestrel.</param>
internal sealed class SharedTransport(Socket[] sockets, TimeProvider time, CancellationToken stop) : IConnectionListenerFactory
{
    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new(new Listener(sockets.First(socket => endpoint.Equals(socket.LocalEndPoint)), time, stop));

    private sealed class Listener(Socket socket, TimeProvider time, CancellationToken stop) : IConnectionListener
    {
        // The thread of the pool that has received a request also serves it, which is safe because no handler blocks.
        private readonly SocketConnectionContextFactory _contexts =
            new(new() { MaxReadBufferSize = 128 << 10, UnsafePreferInlineScheduling = true }, NullLogger.Instance);

        public EndPoint EndPoint { get; } = socket.LocalEndPoint!;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await Listeners.AcceptAsync(socket, time, stop) is { } client)
            {
                try
                {
                    client.NoDelay = true;
                    return _contexts.Create(client);
                }
                catch (SocketException)
                {
                    client.Dispose();
                }
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => default;

        public ValueTask DisposeAsync()
        {
            _contexts.Dispose();
            return default;
        }
    }
}
