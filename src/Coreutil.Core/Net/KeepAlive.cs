using System.Net.Sockets;

namespace Coreutil.Core.Net;

/// <summary>
/// TCP keep-alive. A watch can be silent for hours. The probes keep its connection in the tables of firewalls, and they detect a peer that
/// disappeared without closing the connection, for example after a network partition or the loss of a machine.
/// </summary>
public static class KeepAlive
{
    private const int QuietSecondsOfClient = 15;

    /// <summary>As in upstream etcd.</summary>
    private const int QuietSecondsOfServer = 30;

    private const int ProbeSeconds = 5;
    private const int LostProbes = 3;

    public static void EnableForClient(Socket socket) => Enable(socket, QuietSecondsOfClient);

    /// <summary>The connections of a listening socket inherit the setting. A unix socket needs none.</summary>
    public static void EnableForServer(Socket socket)
    {
        if (socket.AddressFamily != AddressFamily.Unix)
        {
            Enable(socket, QuietSecondsOfServer);
        }
    }

    private static void Enable(Socket socket, int quietSeconds)
    {
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, quietSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, ProbeSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, LostProbes);
    }
}
