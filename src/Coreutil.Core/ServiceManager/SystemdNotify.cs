using System.Net.Sockets;
using System.Text;

namespace Coreutil.Core.ServiceManager;

/// <summary>sd_notify(3): reports to the service manager that a Type=notify service is ready.</summary>
public static class SystemdNotify
{
    /// <summary>
    /// Sends a state such as <c>READY=1</c> to <paramref name="socketPath"/>, the value of NOTIFY_SOCKET. False if the path is empty or no process listens.
    /// </summary>
    public static bool Send(string? socketPath, string state) => Send(socketPath, state, waits: true);

    /// <summary>Drops the message if the manager's queue is full, as when the manager hangs.</summary>
    public static bool SendWithoutWaiting(string? socketPath, string state) => Send(socketPath, state, waits: false);

    private static bool Send(string? socketPath, string state, bool waits)
    {
        if (string.IsNullOrEmpty(socketPath))
        {
            return false;
        }

        // An @ stands for the zero byte of the abstract namespace.
        string path = socketPath[0] == '@' ? '\0' + socketPath[1..] : socketPath;
        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            socket.Connect(new UnixDomainSocketEndPoint(path));
            socket.Blocking = waits;
            return socket.Send(Encoding.UTF8.GetBytes(state)) > 0;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
