using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Coreutil.Core.Linux;

/// <summary>The other end of a TCP connection within this network namespace, as the kernel reports it (sock_diag(7)).</summary>
/// <param name="ControlGroup">The inode of the group of cgroup v2 in which the socket was made. 0 if the kernel is too old to tell.</param>
public readonly record struct TcpPeer(uint User, ulong ControlGroup)
{
    private const int Diagnosis = 4;
    private const ushort ByFamily = 20;
    private const ushort PlainRequest = 0x1;
    private const byte Listening = 10;
    private const ushort GroupAttribute = 21;

    // The places in struct inet_diag_msg, which the attributes follow.
    private const int StateOffset = 1;
    private const int UserOffset = 64;
    private const int InodeOffset = 68;
    private const int AttributesOffset = 72;

    /// <summary>Returns null for a client of another host or namespace, and for one that has closed its socket.</summary>
    public static TcpPeer? Of(IPEndPoint client, IPEndPoint server)
    {
        var (error, answer) = Netlink.Request(Diagnosis, ByFamily, PlainRequest, RequestFor(client, server));

        // For an unknown connection the kernel describes a listener on the client's port. It reports a closed socket as one of root.
        bool isOpen = error == 0 && answer[StateOffset] != Listening && BitConverter.ToUInt32(answer, InodeOffset) != 0;
        return isOpen ? new(BitConverter.ToUInt32(answer, UserOffset), FindGroup(answer.AsSpan(AttributesOffset))) : null;
    }

    /// <summary>Returns a struct inet_diag_req_v2 for a socket in any state and with any cookie.</summary>
    private static byte[] RequestFor(IPEndPoint client, IPEndPoint server)
    {
        const byte Internet = 2;
        const byte Internet6 = 10;
        byte[] request = new byte[56];
        request[0] = client.AddressFamily == AddressFamily.InterNetwork ? Internet : Internet6;
        request[1] = (byte)ProtocolType.Tcp;
        request.AsSpan(4, 4).Fill(byte.MaxValue);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(8), (ushort)client.Port);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(10), (ushort)server.Port);
        client.Address.GetAddressBytes().CopyTo(request, 12);
        server.Address.GetAddressBytes().CopyTo(request, 28);
        request.AsSpan(48).Fill(byte.MaxValue);
        return request;
    }

    private static ulong FindGroup(ReadOnlySpan<byte> attributes)
    {
        const int Header = 4;
        while (attributes.Length >= Header + sizeof(ulong) && BitConverter.ToUInt16(attributes) is >= Header and var length)
        {
            if (BitConverter.ToUInt16(attributes[sizeof(ushort)..]) == GroupAttribute)
            {
                return BitConverter.ToUInt64(attributes[Header..]);
            }

            attributes = attributes[Math.Min(attributes.Length, (length + 3) & ~3)..];
        }

        return 0;
    }
}
