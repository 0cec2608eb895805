using System.Net.Sockets;

namespace Coreutil.Core.Net;

/// <summary>Asks the kernel whether the other machine of a connection still answers, however slow its program is.</summary>
public static class TcpSilence
{
    // TCP_INFO of tcp(7), whose structure begins with one byte each for the state, the congestion, the retransmissions and the probes.
    private const int TcpInfo = 11;
    private const int RetransmissionsAt = 2;
    private const int ProbesAt = 3;

    /// <summary>In a local network this takes a second and a half.</summary>
    private const int MostRetransmissions = 2;

    /// <summary>Each probe of an idle connection is unanswered for a moment.</summary>
    private const int MostProbes = 1;

    /// <summary>True if several packets in a row have got no acknowledgement.</summary>
    public static bool IsSilent(Socket socket)
    {
        Span<byte> info = stackalloc byte[ProbesAt + 1];
        try
        {
            socket.GetRawSocketOption((int)ProtocolType.Tcp, TcpInfo, info);
            return info[RetransmissionsAt] > MostRetransmissions || info[ProbesAt] > MostProbes;
        }
        catch (Exception closed) when (closed is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }
}
