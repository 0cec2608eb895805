using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;

namespace Coreutil.Proxy.Sockets;

/// <summary>
/// The listening sockets of a proxy. Its successor gets these very sockets, so a connection that arrives between the two waits in their
/// queue. Not thread-safe.
/// </summary>
internal sealed class Listeners(List<Socket> inherited) : IDisposable
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);
    private readonly List<Socket> _open = [];

    public IEnumerable<Socket> All => _open;

    /// <summary>Returns null after <paramref name="stop"/>. It outlasts a lack of descriptors.</summary>
    public static async ValueTask<Socket?> AcceptAsync(Socket listener, TimeProvider time, CancellationToken stop)
    {
        while (true)
        {
            try
            {
                return await listener.AcceptAsync(stop);
            }
            catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
            {
                return null;
            }
            catch (SocketException)
            {
                await Task.Delay(_pause, time, CancellationToken.None);
            }
        }
    }

    /// <summary>Returns a copy without FD_CLOEXEC. When .NET closes any other socket, it may shut that down for all processes.</summary>
    public static Socket Share(int descriptor) => LibC.FileControl(descriptor, LibC.DuplicateFrom, 0) is >= 0 and var copy
        ? SocketDescriptor.Adopt(copy)
        : throw new SocketException();

    /// <exception cref="SocketException">The address is in use or forbidden.</exception>
    public Socket Open(EndPoint address)
    {
        var socket = inherited.Find(one => $"{one.LocalEndPoint}" == $"{address}") ?? Bind(address);
        inherited.Remove(socket);
        _open.Add(socket);
        return socket;
    }

    public void Close(Socket socket)
    {
        _open.Remove(socket);
        socket.Dispose();
    }

    /// <summary>Closes the inherited sockets that nothing has opened.</summary>
    public void CloseUnused()
    {
        inherited.ForEach(socket => socket.Dispose());
        inherited.Clear();
    }

    public void Dispose()
    {
        CloseUnused();
        _open.ForEach(socket => socket.Dispose());
        _open.Clear();
    }

    private static Socket Bind(EndPoint address)
    {
        using var socket = new Socket(address.AddressFamily, SocketType.Stream, address is IPEndPoint ? ProtocolType.Tcp : default);
        if (address is IPEndPoint { Address: var host } && host.Equals(IPAddress.IPv6Any))
        {
            socket.DualMode = true;
        }

        KeepAlive.EnableForServer(socket);
        socket.Bind(address is IPEndPoint ? address : new SharedPath(address));
        socket.Listen();
        return Share((int)socket.Handle);
    }

    /// <summary>Hides that the address is a path, because .NET would delete the file when it closes the socket.</summary>
    private sealed class SharedPath(EndPoint address) : EndPoint
    {
        public override AddressFamily AddressFamily => address.AddressFamily;

        public override SocketAddress Serialize() => address.Serialize();

        public override EndPoint Create(SocketAddress socketAddress) => address.Create(socketAddress);
    }
}
