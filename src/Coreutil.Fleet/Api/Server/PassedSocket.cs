using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Files;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleet.Api.Server;

/// <summary>A listening socket that the service manager passed on. Only its name can carry options: FileDescriptorName= of systemd.socket(5).</summary>
internal readonly record struct PassedSocket(int Descriptor, string Name)
{
    public bool IsTls => Name.Contains("tls", StringComparison.Ordinal);

    public bool IsReadOnly => Name.Contains("readonly", StringComparison.Ordinal);

    /// <summary>Null for a unix socket.</summary>
    public IPEndPoint? Address => ReadEndPoint() as IPEndPoint;

    /// <summary>The file of a unix socket. Null for any other socket, and for an abstract one.</summary>
    public string? Path => (ReadEndPoint() as UnixDomainSocketEndPoint)?.ToString() is ['/', ..] path ? path : null;

    public static IEnumerable<PassedSocket> Of(FleetConfig config) => config.ListenDescriptors.Select(socket => new PassedSocket(socket.Descriptor, socket.Name));

    /// <summary>True if the address names this socket's file, and has no options, which would get lost.</summary>
    public bool Serves(Uri address) => address is { Scheme: "unix", Query: "" } && Path is { } path
        && FileStatus.Of(path) is { } file && file == FileStatus.Of(address.AbsolutePath);

    private EndPoint? ReadEndPoint()
    {
        using var handle = new SafeSocketHandle(Descriptor, ownsHandle: false);
        using var socket = new Socket(handle);
        return socket.LocalEndPoint;
    }
}
