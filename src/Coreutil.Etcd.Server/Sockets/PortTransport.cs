using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>Gives an accepted socket the pipes that Kestrel needs.</summary>
/// <param name="onClosed">Must be called once, when the descriptor is free again.</param>
internal delegate ConnectionContext OpenConnection(Socket socket, ClientEnd end, Action onClosed);

/// <summary>
/// Accepts the connections of every port. A socket beyond the limit is closed before the next accept, because a busy loop or pool would
/// close it too late, and the log would find no free descriptor.
/// </summary>
/// <param name="bind">Creates a bound socket.</param>
internal sealed partial class PortTransport(
    Func<EndPoint, Socket> bind, OpenConnection open, ConnectionLimit limit, PortKind kind, TimeProvider time, ILogger logger)
    : IConnectionListenerFactory
{
    /// <summary>The kernel lowers this number to <c>net.core.somaxconn</c>.</summary>
    private const int Backlog = 4096;

    private const string NoDescriptor = "too many open files in the process (LimitNOFILE=) or on the machine (fs.file-max)";
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromMilliseconds(100);
    private readonly Action _onClosed = () => limit.OnClosed(kind);

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        try
        {
            var socket = bind(endpoint);
            KeepAlive.EnableForServer(socket);
            socket.Listen(Backlog);
            return new(new Listener(socket, isInherited: endpoint is FileHandleEndPoint, this));
        }
        catch (SocketException failure) when (failure.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            // Kestrel ignores other failures if only one of the two addresses of localhost has them.
            throw new AddressInUseException(failure.Message, failure);
        }
    }

    /// <summary>A port for both address families reports an IPv4 address in the form of IPv6. Checks and logs get the usual form.</summary>
    private static EndPoint? Unmapped(EndPoint? endpoint) =>
        endpoint is IPEndPoint ip ? new IPEndPoint(ip.Address.Unmap(), ip.Port) : endpoint;

    /// <summary>Null when the port is closed.</summary>
    private async ValueTask<ConnectionContext?> AcceptAsync(Socket port, bool isInherited, CancellationToken cancel)
    {
        for (bool isTold = false; ;)
        {
            try
            {
                if (Admit(await port.AcceptAsync(cancel), isInherited) is { } connection)
                {
                    return connection;
                }
            }
            catch (Exception closed)
                when (closed is ObjectDisposedException or SocketException { SocketErrorCode: SocketError.OperationAborted })
            {
                return null;
            }
            catch (SocketException gone) when (gone.SocketErrorCode is SocketError.ConnectionAborted or SocketError.ConnectionReset)
            {
                // The client left before it was accepted.
            }
            catch (SocketException failure)
            {
                // Descriptors or memory are used up. The client stays in the backlog, so the failure would repeat at once.
                if (!isTold)
                {
                    LogNotAccepted(logger, failure.SocketErrorCode == SocketError.TooManyOpenSockets ? NoDescriptor : failure.Message);
                    isTold = true;
                }

                await Task.Delay(_pauseAfterFailure, time, cancel);
            }
        }
    }

    /// <summary>Null if the socket is beyond the limit, or if its client is already gone.</summary>
    private ConnectionContext? Admit(Socket socket, bool isInherited)
    {
        EndPoint? local, remote;
        try
        {
            (local, remote) = (Unmapped(socket.LocalEndPoint), Unmapped(socket.RemoteEndPoint));
            if (local is IPEndPoint)
            {
                socket.NoDelay = true;
            }

            if (isInherited)
            {
                // The client may have connected before this process set the option on the port.
                KeepAlive.EnableForServer(socket);
            }
        }
        catch (SocketException)
        {
            socket.Dispose();
            return null;
        }

        if (!limit.TryOpen(kind))
        {
            socket.Close(timeout: 0);
            return null;
        }

        var end = new ClientEnd(time);
        var connection = open(socket, end, _onClosed);
        (connection.LocalEndPoint, connection.RemoteEndPoint) = (local, remote);
        connection.Features.Set(end);
        return connection;
    }

    [LoggerMessage(EventId = 34, Level = LogLevel.Warning, Message = "etcdmain: cannot accept a connection: {Cause}; trying again")]
    private static partial void LogNotAccepted(ILogger logger, string cause);

    private sealed class Listener(Socket port, bool isInherited, PortTransport transport) : IConnectionListener
    {
        public EndPoint EndPoint { get; } = port.LocalEndPoint!;

        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
            transport.AcceptAsync(port, isInherited, cancellationToken);

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

        public ValueTask DisposeAsync()
        {
            port.Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
