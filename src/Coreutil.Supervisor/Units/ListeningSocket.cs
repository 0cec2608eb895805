using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Loading;

namespace Coreutil.Supervisor.Units;

/// <summary>An open socket for one Listen…= line: a path, <c>@abstract</c>, <c>PORT</c>, <c>ADDRESS:PORT</c> or a FIFO.</summary>
public sealed class ListeningSocket : IDisposable
{
    private ListeningSocket(int descriptor, SocketKind kind, string address) => (Descriptor, Kind, Address) = (descriptor, kind, address);

    public int Descriptor { get; }

    public SocketKind Kind { get; }

    public string Address { get; }

    /// <exception cref="IOException">The address is in use, or it does not belong to this host. Or the FIFO cannot be created.</exception>
    public static ListeningSocket Open(SocketKind kind, string address, SocketSettings settings)
    {
        bool isPath = address.StartsWith('/');
        if (isPath)
        {
            HeldPath.OpenDirectory(Path.GetDirectoryName(address)!, (UnixFileMode)settings.DirectoryMode).Dispose();
        }

        if (kind == SocketKind.Fifo)
        {
            if (!File.Exists(address) && LibC.MakeFifo(address, settings.Mode) != 0)
            {
                throw new IOException($"cannot make {address}");
            }

            SetMode(address, settings.Mode);
            return new(HeldPath.OpenFile(address, LibC.OpenReadWrite, 0), kind, address);
        }

        var endpoint = ListenAddress.Parse(address).Address ?? throw new IOException(SystemError.InvalidArgument);
        if (isPath)
        {
            File.Delete(address);
        }

        int descriptor = Listen(endpoint.Serialize(), kind, settings.Backlog);
        try
        {
            if (isPath)
            {
                SetMode(address, settings.Mode);
            }

            return new(descriptor, kind, address);
        }
        catch
        {
            _ = LibC.Close(descriptor);
            throw;
        }
    }

    /// <summary>
    /// Opens a blocking socket, because services read it as they like. The runtime's <see cref="Socket"/> is not used, because it deletes the file of the socket
    /// when it is closed or collected as garbage.
    /// </summary>
    private static unsafe int Listen(SocketAddress address, SocketKind kind, int backlog)
    {
        const int StreamType = 1, DatagramType = 2, PacketType = 5, SocketLevel = 1, ReuseAddress = 2;
        int type = kind switch { SocketKind.Stream => StreamType, SocketKind.Datagram => DatagramType, _ => PacketType };
        fixed (byte* bytes = address.Buffer.Span)
        {
            // The buffer begins with the kernel's number of the address family.
            int descriptor = LibC.Socket(*(ushort*)bytes, type | LibC.OpenCloseOnExec, protocol: 0);
            int yes = 1;
            if (descriptor >= 0
                && (address.Family == AddressFamily.Unix || type != StreamType || LibC.SetSocketOption(descriptor, SocketLevel, ReuseAddress, &yes, sizeof(int)) == 0)
                && LibC.Bind(descriptor, bytes, (uint)address.Size) == 0
                && (type == DatagramType || LibC.Listen(descriptor, backlog) == 0))
            {
                return descriptor;
            }

            var failure = SystemError.Last();
            _ = LibC.Close(descriptor);
            throw failure;
        }
    }

    /// <summary>Uses a descriptor that an earlier program in this process, or an earlier unitd, has opened.</summary>
    public static ListeningSocket Take(int descriptor, SocketKind kind, string address) => new(descriptor, kind, address);

    /// <summary>Accepts one waiting connection. Returns null if the client has disconnected.</summary>
    public unsafe int? TryAccept()
    {
        int connection = LibC.Accept(Descriptor, null, null, LibC.OpenCloseOnExec);
        return connection >= 0 ? connection : null;
    }

    public static void CloseConnection(int descriptor) => _ = LibC.Close(descriptor);

    /// <summary>Applies SocketUser= and SocketGroup= to a socket that has a path. Returns false if that fails.</summary>
    public bool TryOwn(uint? user, uint? group)
    {
        try
        {
            Change(Address, file => file.SetOwner(user, group));
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    private static void SetMode(string address, uint mode) => Change(address, file => file.SetMode(mode));

    /// <summary>Changes the file of the socket. A user who owns the directory may have replaced the file in the meantime.</summary>
    private static void Change(string address, Action<HeldPath> change)
    {
        if (address.StartsWith('/'))
        {
            using var file = HeldPath.Open(address);
            change(file is { IsSocketOrFifo: true, IsShared: false } ? file : throw new IOException($"{address} was replaced by another file"));
        }
    }

    public void RemovePath()
    {
        if (Address.StartsWith('/'))
        {
            File.Delete(Address);
        }
    }

    /// <summary>Closes the socket. A service that has a copy continues to listen.</summary>
    public void Dispose() => _ = LibC.Close(Descriptor);
}
