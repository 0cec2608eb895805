using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Coreutil.Core.Net;

/// <summary>The client of a unix socket at the time of its connection, as the kernel reports it (SO_PEERCRED in unix(7)).</summary>
public readonly record struct UnixPeer(uint Process, uint User)
{
    private const int SocketLevel = 1;
    private const int PeerCredentials = 17;

    public static UnixPeer Of(Socket socket)
    {
        Span<uint> credentials = stackalloc uint[3];
        int length = socket.GetRawSocketOption(SocketLevel, PeerCredentials, MemoryMarshal.AsBytes(credentials));
        return length == credentials.Length * sizeof(uint)
            ? new(credentials[0], credentials[1])
            : throw new SocketException((int)SocketError.ProtocolOption);
    }
}
